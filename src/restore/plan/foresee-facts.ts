import { archiveHead } from "../../archive/archive-head.ts";
import type { StoredStream } from "../../archive/read-backup.ts";
import type { ArchivedConsumer } from "../../formats/archive/archive-report.ts";
import { type ArchiveFacts, consumerFacts } from "../../formats/directory/archive-facts.ts";

/**
 * Guesses the content of an archive before it is verified, from its manifest or its head. Only for work that can be
 * thrown away. Undefined if neither says enough.
 */
export function foreseeFacts({ archive, manifest, state }: StoredStream): ArchiveFacts | undefined {
  if (manifest) return manifest.content;
  const head = archiveHead(archive);
  const said = head.state ?? state;
  if (!said) return undefined;
  return { ...factsOfState(said, head.consumers), ...(head.stream ? { format: "v1", inside: head.stream } : {}) };
}

/** What the state of a stream says of a v2 archive. Pure. */
export function factsOfState(
  said: { readonly [key: string]: unknown },
  consumers: readonly ArchivedConsumer[],
): ArchiveFacts {
  const count = (key: string): number => Number(said[key] ?? 0);
  const time = (key: string): string | null => (typeof said[key] === "string" ? said[key] : null);
  const last = count("last_seq");
  return {
    format: "v2",
    decodedBytes: 0,
    messages: count("messages"),
    firstSequence: count("first_seq"),
    lastSequence: last,
    firstTime: time("first_ts"),
    lastTime: time("last_ts"),
    streamLastSequence: last,
    largestGap: 0,
    ttlMessages: 0,
    resurrects: 0,
    lastSequenceBefore210: last,
    needsIndex: false,
    indexMatches: true,
    trailingZeros: false,
    acknowledged: 0,
    samples: [],
    consumers: consumers.map(consumerFacts),
  };
}
