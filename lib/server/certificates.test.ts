import { createPrivateKey, X509Certificate } from "node:crypto";
import { expect, test } from "vitest";
import { issueCertificate } from "./certificates.ts";

test.each(["ecdsa", "rsa"] as const)(
  "a server's certificate says whom it is for, and is valid at any time (%s)",
  async (key) => {
    const names = ["webhook.metallb-system.svc", "localhost", "192.0.2.7", "2001:db8::7"] as const;
    const { certificatePem, privateKeyPem } = await issueCertificate({ names, key });
    const parsed = new X509Certificate(certificatePem);
    expect(parsed.subjectAltName).toBe(
      "DNS:webhook.metallb-system.svc, DNS:localhost, " +
        "IP Address:192.0.2.7, IP Address:2001:DB8:0:0:0:0:0:7",
    );
    expect([parsed.ca, parsed.validFromDate.getTime(), parsed.validToDate.getTime()]).toEqual([
      false,
      0,
      Date.parse("9999-12-31T23:59:59Z"),
    ]);
    expect(parsed.checkIP("2001:db8::7")).toBe("2001:db8::7");
    expect(parsed.verify(parsed.publicKey)).toBe(true);
    const privateKey = createPrivateKey(privateKeyPem);
    expect(parsed.checkPrivateKey(privateKey)).toBe(true);
    expect(privateKey.asymmetricKeyType).toBe(key === "rsa" ? "rsa" : "ec");
  },
);
