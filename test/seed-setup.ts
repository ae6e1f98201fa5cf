/** Gives all property tests the common seed. Vitest runs this file before each test file. */

import fc from "fast-check";
import { SEED } from "./seed.ts";

fc.configureGlobal({ seed: SEED });
