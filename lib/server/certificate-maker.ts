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
const DAY_MS = 24 * 60 * 60 * 1000;
/** Certificates are valid from an hour ago, for clients whose clock is behind. */
const BACKDATED_MS = 60 * 60 * 1000;

/** Creates a key and a self-signed certificate. */
export async function makeCertificate({
  names,
  wallMs,
  days,
  key = "ecdsa",
}: CertificateRequest): Promise<IssuedCertificate> {
  const algorithm = key === "rsa" ? RSA : ECDSA;
  const keys = await crypto.subtle.generateKey(algorithm, true, ["sign", "verify"]);
  const { digitalSignature, keyEncipherment } = x509.KeyUsageFlags;
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    name: new x509.Name([{ CN: [names[0]] }]),
    notBefore: new Date(wallMs - BACKDATED_MS),
    notAfter: new Date(wallMs + days * DAY_MS),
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
