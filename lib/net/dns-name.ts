const MAX_LENGTH = 253;
const DNS_NAME = /^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$/;

/**
 * Whether the text is a DNS subdomain (RFC 1123), as Kubernetes requires of the names of most
 * objects. Such a name needs no escaping in a selector.
 */
export function isDnsName(text: string): boolean {
  return text.length <= MAX_LENGTH && DNS_NAME.test(text);
}
