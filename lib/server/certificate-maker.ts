/**
 * Creates X.509 certificates (RFC 5280), with a large library that only the child process of
 * `certificates.ts` loads.
 */
import "reflect-metadata/lite";
import { isIP } from "node:net";
import * as x509 from "@peculiar/x509";
import type { CertificateRequest, IssuedCertificate } from "./certificates.ts";

const ECDSA = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" } as const;
const RSA = {
  name: "RSASSA-PKCS1-v1_5",
  hash: "SHA-256",
  modulusLength: 2048,
  publicExponent: new Uint8Array([1, 0, 1]),
} as const;
/**
 * Certificates are valid at any time, because this machine's clock or a client's can be wrong. The
 * end is the value for "no expiration" of RFC 5280 §4.1.2.5.
 */
const VALIDITY = { notBefore: new Date(0), notAfter: new Date("9999-12-31T23:59:59Z") } as const;

/** Creates a key and a self-signed certificate. */
export async function makeCertificate({
  names,
  key = "ecdsa",
}: CertificateRequest): Promise<IssuedCertificate> {
  const algorithm = key === "rsa" ? RSA : ECDSA;
  const keys = await crypto.subtle.generateKey(algorithm, true, ["sign", "verify"]);
  const { digitalSignature, keyEncipherment } = x509.KeyUsageFlags;
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    name: new x509.Name([{ CN: [names[0]] }]),
    ...VALIDITY,
    keys,
    signingAlgorithm: algorithm,
    // Clients check these. RFC 5280 §4.2.1.
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(digitalSignature | (key === "rsa" ? keyEncipherment : 0), true),
      new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth]),
      new x509.SubjectAlternativeNameExtension(
        names.map((value) => ({ type: isIP(value) === 0 ? "dns" : "ip", value })),
      ),
    ],
  });
  const pkcs8 = await crypto.subtle.exportKey("pkcs8", keys.privateKey);
  return {
    certificatePem: `${certificate.toString("pem")}\n`,
    privateKeyPem: `${x509.PemConverter.encode(pkcs8, "PRIVATE KEY")}\n`,
  };
}
