import { Kernels } from "../../src/formats/kernels/kernels.ts";
import { type Parsing, Window } from "../../src/formats/window.ts";

/**
 * Feeds bytes to an incremental parser in pieces of `piece` bytes. Returns its result, or throws its error. Throws a
 * plain Error if the bytes end before the parser is done.
 */
export function feedParser<T>(
  bytes: Uint8Array,
  parse: (window: Window) => Parsing<T>,
  piece = bytes.length || 1,
  kernels = Kernels.create(),
): T {
  const window = new Window(kernels, 64 * 1024);
  const parser = parse(window);
  for (let at = 0; ; at += piece) {
    const step = parser.next();
    if (step.done) return step.value;
    if (at >= bytes.length) throw new Error("the bytes ended before the parser was done");
    const part = bytes.subarray(at, at + piece);
    const to = window.reserve(part.length);
    window.kernels.bytes.set(part, to);
    window.commit(part.length);
  }
}
