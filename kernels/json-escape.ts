// Escapes ASCII text for a JSON string. The caller's table decides how each byte is written.

/** For each set of 8 bits: a shuffle that spreads 8 bytes and leaves a gap before each byte whose bit is set. */
const SPREADS = memory.data(256 * 16, 16);
const BACKSLASH: u8 = 0x5c;

/** The first byte that the last call did not write. */
export let escapeStop: usize = 0;

export function escapeInit(): void {
  for (let bits: usize = 0; bits < 256; bits++) {
    let at = SPREADS + (bits << 4);
    for (let index: usize = 0; index < 8; index++) {
      // Lane 8 of the shuffled vector is a backslash.
      if ((bits >> index) & 1) store<u8>(at++, 8);
      store<u8>(at++, index as u8);
    }
  }
}

/**
 * Writes [src, end) to `dst`, up to the first byte whose form is 0, and returns the end of the output. `forms` has an
 * i32 for each byte: one or two bytes of output, and their number in the upper half. Printable ASCII bypasses the table.
 * May write 16 bytes after the output.
 */
export function escapeJson(src: usize, end: usize, dst: usize, forms: usize): usize {
  const backslashes = i8x16.splat(BACKSLASH as i8);
  while (src < end) {
    if (src + 8 <= end) {
      const text = v128.load_lane<u64>(src, backslashes, 0);
      // As signed numbers, the bytes from 0x7f on become negative when 1 is added.
      const unprintable = i8x16.lt_s(i8x16.add(text, i8x16.splat(1)), i8x16.splat(0x21));
      if (!v128.any_true(unprintable)) {
        const escaped = v128.or(i8x16.eq(text, i8x16.splat(0x22)), i8x16.eq(text, backslashes));
        const bits = (i8x16.bitmask(escaped) & 0xff) as usize;
        v128.store(dst, i8x16.swizzle(text, v128.load(SPREADS + (bits << 4))));
        src += 8;
        dst += 8 + popcnt(bits);
        continue;
      }
    }
    const form = load<u32>(forms + ((load<u8>(src) as usize) << 2));
    if (form == 0) break;
    store<u16>(dst, form as u16);
    src++;
    dst += (form >> 16) as usize;
  }
  escapeStop = src;
  return dst;
}
