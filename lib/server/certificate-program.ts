/**
 * The child process of `certificates.ts`. It reads a CertificateRequest as JSON from standard
 * input, and writes an IssuedCertificate to standard output. After an error it exits with 1 and a
 * message on standard error.
 */

import { json } from "node:stream/consumers";
import { messageOf } from "../error-message.ts";
import { standardInput } from "../runtime/child-process.ts";
import { exit, ignoreDebugSignal, printError, printOut } from "../runtime/process.ts";
import { makeCertificate } from "./certificate-maker.ts";
import type { CertificateRequest } from "./certificates.ts";

ignoreDebugSignal();
try {
  // certificates.ts writes a request of this shape.
  const request = (await json(standardInput())) as CertificateRequest;
  printOut(JSON.stringify(await makeCertificate(request)));
} catch (error) {
  printError(messageOf(error));
  exit(1);
}
