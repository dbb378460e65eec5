// What reading the segment of an object store has shown, if its stored outline does not list the chunks. It stays in memory,
// so that the next step of a command skips the segment as if a current release had written it. Segments are immutable,
// so a note is never stale. Invariant: a missing note costs a read, and nothing else.
import type { Repository } from "../repository/repository.ts";
import { extractMetadata } from "../repository/snapshots/metadata-piece.ts";
import { OutlineBuilder, type SegmentOutline } from "../repository/snapshots/segment-outline.ts";
import type { Segment } from "../repository/snapshots/stream-record.ts";

const maxBytes = 32 * 1024 * 1024;
/** The approximate heap size of a note without its content. */
const noteBytes = 400;

const notesByRepository = new WeakMap<Repository, SegmentNotes>();

interface Note {
  readonly metadata: Uint8Array;
  readonly outline: SegmentOutline | undefined;
}

export class SegmentNotes {
  readonly #notes = new Map<string, Note>();
  #bytes = 0;

  static of(repository: Repository): SegmentNotes {
    return notesByRepository.getOrInsertComputed(repository, () => new SegmentNotes());
  }

  /** What a metadata piece of the segment would contain. */
  metadata(segment: Segment): Uint8Array | undefined {
    return this.#notes.get(noteKey(segment))?.metadata;
  }

  /** The segment, with the outline that this release would have stored if that is known. */
  outlined(segment: Segment): Segment {
    const outline = segment.chunks ? undefined : this.#notes.get(noteKey(segment))?.outline;
    return outline ? { ...segment, ...outline } : segment;
  }

  add(segment: Segment, entries: Uint8Array): void {
    if (segment.chunks || segment.isPart || this.#notes.has(noteKey(segment))) return;
    const builder = new OutlineBuilder();
    let firstSequence: number | undefined;
    let messages = 0;
    const metadata = extractMetadata(entries, (batch) => {
      firstSequence ??= batch.rows.sequence[0];
      messages += batch.count;
      builder.add(batch, 0, batch.count);
    });
    // The reader reports a segment with the wrong number of messages, and has to meet that damage every time.
    if (messages !== segment.messages) return;
    const { largest = 0, rollups = [], chunks } = builder.finish();
    const bytes = noteBytes + metadata.length + 8 * (rollups.length + (chunks?.length ?? 0));
    if (this.#bytes + bytes > maxBytes) {
      this.#notes.clear();
      this.#bytes = 0;
    }
    // An outline counts its sequences from the first message.
    const outline = chunks && firstSequence === segment.first ? { largest, rollups, chunks } : undefined;
    this.#notes.set(noteKey(segment), { metadata, outline });
    this.#bytes += bytes;
  }
}

function noteKey({ pack, offset }: Segment): string {
  return `${pack} ${offset}`;
}
