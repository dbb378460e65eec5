import { type SourceHeader, sourceHeaderOf } from "../../formats/source-header.ts";
import type { StreamInfo, StreamSource } from "../api-types.ts";
import { readOutlines } from "../capture/read-outlines.ts";
import type { JetStreamApi } from "../jetstream-api.ts";
import { serverHash } from "../server-hash.ts";

/** How far a stream has copied one of its sources, as its messages show. No server reports that. */
export interface SourcePosition {
  /** The last message from that source that the stream still has. */
  readonly last?: (SourceHeader & { readonly timeMs: number }) | undefined;
  /** No later message has left the stream. Otherwise it may have copied further. */
  readonly isExact: boolean;
}

/** The filters and destinations of a source. A source without transforms has one pair. Pure. */
export function transformsOf(source: StreamSource): readonly { readonly src: string; readonly dest: string }[] {
  const given = (source.subject_transforms ?? []) as readonly { readonly src?: string; readonly dest?: string }[];
  const pairs = given.length > 0 ? given : [{ src: source.filter_subject as string | undefined, dest: ">" }];
  return pairs.map(({ src, dest }) => ({ src: src || ">", dest: dest || ">" }));
}

/** What the headers of its messages call the origin of a source. Pure. Source: nats-server server/stream.go (`composeIName`). */
export function originInHeaders(source: StreamSource): string {
  const durable = (source.consumer as { readonly name: string } | undefined)?.name;
  const parts = [
    source.name,
    source.external && serverHash(source.external.api),
    durable && `C=${serverHash(durable)}`,
  ];
  return parts.filter(Boolean).join(":");
}

/** What the headers of its messages call a source: its origin, filters and destinations. Pure. */
export function sourceKey(source: StreamSource): string {
  const pairs = transformsOf(source);
  const joined = (side: "src" | "dest"): string => pairs.map((pair) => pair[side]).join("\f");
  return `${originInHeaders(source)} ${joined("src")} ${joined("dest")}`;
}

/** The first range that is read, and the largest. Most sources have a message near the end. */
const ranges = { first: 16, largest: 1 << 20 };

/**
 * Searches a stream from its end for the last message of each source, as a server does when it starts. Returns the
 * positions by {@link sourceKey}. Throws what `readOutlines` throws.
 */
export async function sourcePositions(
  api: JetStreamApi,
  info: StreamInfo,
  sources: readonly StreamSource[],
  signal?: AbortSignal,
): Promise<Map<string, SourcePosition>> {
  const { first_seq: first, last_seq: last, messages } = info.state;
  const wanted = new Set(sources.map(sourceKey));
  const positions = new Map<string, SourcePosition>();
  const keysOf = ({ key, origin }: SourceHeader): string[] => {
    if (key === undefined) return [...wanted].filter((candidate) => candidate.startsWith(`${origin} `));
    return wanted.has(key) ? [key] : [];
  };
  let later = 0;
  let through = messages > 0 ? last : 0;
  for (let size = ranges.first; wanted.size > 0 && through >= Math.max(1, first);) {
    const from = Math.max(1, first, through - size + 1);
    const found = new Map<string, { last: SourcePosition["last"]; sequence: number; place: number }>();
    let count = 0;
    await readOutlines(api, info, { from, through, signal }, ({ sequence, timeMs, fields }) => {
      const header = sourceHeaderOf(fields);
      count++;
      if (!header) return;
      for (const key of keysOf(header)) found.set(key, { last: { ...header, timeMs }, sequence, place: count });
    });
    later += count;
    for (const [key, one] of found) {
      positions.set(key, { last: one.last, isExact: later - one.place === last - one.sequence });
      wanted.delete(key);
    }
    through = from - 1;
    size = Math.min(ranges.largest, size * 8);
  }
  for (const key of wanted) positions.set(key, { isExact: messages === last });
  return positions;
}
