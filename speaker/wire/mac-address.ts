/** MAC addresses in one canonical form (lower case, colons), which is also the key of maps. */

/**
 * Canonical text of an EUI-48 address: "aa:bb:cc:00:11:22". Only the functions here create it, so
 * you can compare it as a string.
 */
export type MacAddress = string & { readonly __mac: never };

/** Bytes of an EUI-48 address. */
export const MAC_LENGTH = 6;

/** Text or bytes that aren't a MAC address. */
export class MacAddressError extends Error {
  override readonly name = "MacAddressError";
}

const DIGITS = "0123456789abcdef";
/** The character codes of the address that `macAddressAt` is writing. */
const codes = Array.from("00:00:00:00:00:00", (character) => character.charCodeAt(0));

/**
 * Parses six hexadecimal octets separated by colons or dashes, either case.
 *
 * @throws MacAddressError when the text is anything else.
 */
export function parseMacAddress(text: string): MacAddress {
  if (!/^[0-9a-fA-F]{2}(?:([:-])[0-9a-fA-F]{2})(?:\1[0-9a-fA-F]{2}){4}$/.test(text)) {
    throw new MacAddressError(`invalid MAC address ${JSON.stringify(text.slice(0, 32))}`);
  }
  return text.toLowerCase().replaceAll("-", ":") as MacAddress;
}

/**
 * The canonical text of 6 bytes.
 *
 * @throws MacAddressError for any other length.
 */
export function macAddressFromBytes(bytes: Uint8Array): MacAddress {
  if (bytes.length !== MAC_LENGTH) {
    throw new MacAddressError(`a MAC address has ${MAC_LENGTH} bytes, not ${bytes.length}`);
  }
  return macAddressAt(bytes, 0);
}

/** The canonical text of the 6 bytes from `start` on, without a copy of them. They must exist. */
export function macAddressAt(bytes: Uint8Array, start: number): MacAddress {
  // One call makes a flat string. A concatenation would be flattened at its first comparison.
  for (let index = 0; index < MAC_LENGTH; index++) {
    const byte = bytes[start + index] ?? 0;
    codes[3 * index] = DIGITS.charCodeAt(byte >> 4);
    codes[3 * index + 1] = DIGITS.charCodeAt(byte & 15);
  }
  return String.fromCharCode(...codes) as MacAddress;
}

/** The 6 bytes of an address, in the order of transmission. */
export function macAddressToBytes(mac: MacAddress): Uint8Array {
  const bytes = new Uint8Array(MAC_LENGTH);
  for (let index = 0; index < MAC_LENGTH; index++) {
    bytes[index] = Number.parseInt(mac.slice(3 * index, 3 * index + 2), 16);
  }
  return bytes;
}

/** The broadcast address. */
export const BROADCAST_MAC = parseMacAddress("ff:ff:ff:ff:ff:ff");
/** The target hardware address of an ARP request, which isn't known yet. */
export const ZERO_MAC = parseMacAddress("00:00:00:00:00:00");
