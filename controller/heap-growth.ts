/**
 * Lets V8's old generation grow by a fifth between two collections. By default, it grows to four
 * times the live data, and the process never returns that memory. With 5,000 Services, this saves
 * 50 MB (bench/scaling/).
 */
import { setFlagsFromString } from "node:v8";

setFlagsFromString("--heap-growing-percent=20");
