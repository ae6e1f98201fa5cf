import koffi from "koffi";

/** The fields of glibc's `struct mallinfo2`, in their order. */
const FIELDS = "arena ordblks smblks hblks hblkhd usmblks fsmblks uordblks fordblks keepcost";
const info = koffi.struct(Object.fromEntries(FIELDS.split(" ").map((name) => [name, "size_t"])));
const mallinfo2 = koffi.load(null).func("mallinfo2", info, []);

/** The bytes that all threads have allocated with malloc, and haven't freed. See mallinfo(3). */
export function mallocBytesInUse(): number {
  const { uordblks, hblkhd } = mallinfo2() as { uordblks: number; hblkhd: number };
  return uordblks + hblkhd;
}
