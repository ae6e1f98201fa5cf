/**
 * The operations of classic BPF that Herald's filters use, with the numbers from
 * <linux/bpf_common.h> and <linux/filter.h>. `k`, `jt`, and `jf` are the fields of an instruction.
 */

/** Loads the 32 bits at offset `k` of the packet. */
export const LOAD_WORD = 0x20;
/** Loads the 16 bits at offset `k` of the packet. */
export const LOAD_HALF = 0x28;
/** Loads the byte at offset `k` of the packet. */
export const LOAD_BYTE = 0x30;
/** Skips `jt` instructions if the loaded value equals `k`, and otherwise `jf` instructions. */
export const JUMP_IF_EQUAL = 0x15;
/** Ends the filter, and accepts at most `k` bytes of the packet. With 0, the packet is dropped. */
export const RETURN = 0x06;
