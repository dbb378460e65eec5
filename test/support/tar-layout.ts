import { endTarEntry, nextTarEntry } from "../../src/formats/tar/tar-reader.ts";
import { type Parsing, skip, type Window } from "../../src/formats/window.ts";
import { feedParser } from "./feed-parser.ts";

/** The offsets of a file in a tar: its headers, its content, and its end with padding. */
export interface TarLayout {
  readonly name: string;
  readonly offset: number;
  readonly content: number;
  readonly size: number;
  readonly end: number;
}

/** The layout of a whole tar. */
export function tarLayout(tar: Uint8Array): TarLayout[] {
  return feedParser(tar, layouts);
}

function* layouts(window: Window): Parsing<TarLayout[]> {
  const found: TarLayout[] = [];
  for (;;) {
    const entry = yield* nextTarEntry(window);
    if (entry === undefined) return found;
    const content = window.consumedBytes;
    yield* skip(window, entry.size);
    yield* endTarEntry(window, entry);
    found.push({ name: entry.name, offset: entry.offset, content, size: entry.size, end: window.consumedBytes });
  }
}

/** The offsets of the records in a block's content. */
export function recordOffsets(block: Uint8Array): number[] {
  const view = new DataView(block.buffer, block.byteOffset, block.byteLength);
  const offsets: number[] = [];
  for (let at = 0; at < block.length; at += view.getUint32(at, true) & 0x7fffffff) offsets.push(at);
  return offsets;
}
