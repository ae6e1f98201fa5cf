/** The names under which the benchmark records its figures, as `PRODUCT: QUANTITY`. */

/** The product name of Herald with its chart's defaults. */
export const HERALD = "Herald";
/** The product name of MetalLB with FRR, which its chart turns on by default. */
export const METALLB_DEFAULT = "MetalLB with its chart's defaults";
/** The product name of MetalLB with its native BGP implementation. */
export const METALLB_WITHOUT_FRR = "MetalLB without FRR";

/** The memory of all pods, with shared pages counted once (proportional set size). */
export const PSS = "memory (PSS)";
/** The part of the memory that isn't backed by files, so the kernel can't reclaim it. */
export const ANONYMOUS = "anonymous memory";
/** The CPU usage in the first minutes after the start. */
export const CPU = "CPU time, in thousandths of a core";
/** The CPU usage once the programs have run for a while. */
export const LASTING_CPU = "CPU time after 15 minutes, in thousandths of a core";
/** All requests to the API server, extrapolated to a day. */
export const REQUESTS = "API requests per day";
/** The requests to the API server that change an object, extrapolated to a day. */
export const WRITES = "API writes per day";
