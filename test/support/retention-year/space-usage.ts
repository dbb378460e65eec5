import { messagesOf } from "../../../src/formats/message-batches.ts";
import { byPlace, type PiecePlace, pieceLocationKey } from "../../../src/repository/packs/pack-writer.ts";
import type { Repository } from "../../../src/repository/repository.ts";
import { SegmentReader } from "../../../src/repository/snapshots/segment-reader.ts";
import type { Segment } from "../../../src/repository/snapshots/stream-record.ts";
import type { Backup } from "./checks.ts";
import { digestOf } from "./server-digests.ts";

/** Bytes by cause, and then by kind of stream. "" stands for no stream. They add up to the size of the repository. */
export type SpaceUsage = ReadonlyMap<Cause, ReadonlyMap<string, number>>;

const causes = [
  "required messages",
  "duplicates from merges and repacks",
  "dead messages in kept segments",
  "pinned by earlier losses",
  "framing of messages",
  "records and index pages",
  "snapshots, notes and keys",
  "grace period",
  "pack headers, untrimmed pieces",
] as const;
type Cause = (typeof causes)[number];

export const sum = (numbers: Iterable<number>): number => [...numbers].reduce((total, number) => total + number, 0);

export const sizeOf = async ({ store }: Repository): Promise<number> =>
  sum((await store.list("")).map(({ bytes }) => bytes));

/** The size of each distinct message in these backups, by its digest. */
export function distinctMessages(backups: readonly Backup[]): ReadonlyMap<string, number> {
  const sizes = new Map<string, number>();
  for (const { messages } of backups) for (const { digest, bytes } of messages) sizes.set(digest, bytes);
  return sizes;
}

interface NeededSegment extends Segment {
  readonly kind: string;
  /** Only the record of a backup before a loss names it. */
  readonly isPinned: boolean;
}

/** Attributes every byte of a repository to a cause. `required`: see {@link distinctMessages}. */
export async function measureSpace(repository: Repository, required: ReadonlyMap<string, number>): Promise<SpaceUsage> {
  const usage = new Map<Cause, Map<string, number>>(causes.map((cause) => [cause, new Map()]));
  const add = (cause: Cause, kind: string, bytes: number): void =>
    void usage.get(cause)?.set(kind, (usage.get(cause)?.get(kind) ?? 0) + bytes);
  const { segments, metadata } = await findNeededPieces(repository);
  const counted = new Set<string>();
  const reader = new SegmentReader();
  for (const isPinned of [false, true]) {
    const places = segments.filter((segment) => segment.isPinned === isPinned).sort(byPlace);
    for await (const [{ kind, length }, content] of repository.readPieces(places)) {
      add("framing of messages", kind, length);
      reader.read(content, (batch) => {
        for (const message of messagesOf(batch)) {
          const { digest, bytes } = digestOf(message);
          const cause = counted.has(digest) ? "duplicates from merges and repacks" : "required messages";
          if (isPinned) add("pinned by earlier losses", kind, bytes);
          else add(required.has(digest) ? cause : "dead messages in kept segments", kind, bytes);
          add("framing of messages", kind, -bytes);
          counted.add(digest);
        }
      });
    }
  }
  const pieces = [...segments, ...metadata];
  const neededPacks = new Set(pieces.map(({ pack }) => pack));
  const packs = await repository.packs();
  const packBytes = sum(packs.map(({ bytes }) => bytes));
  const newestBytes = sum(packs.map((pack) => (neededPacks.has(pack.id) ? (pack.objects?.at(-1) ?? pack).bytes : 0)));
  add("records and index pages", "", sum(metadata.map(({ length }) => length)));
  add("snapshots, notes and keys", "", (await sizeOf(repository)) - packBytes);
  add("grace period", "", packBytes - newestBytes);
  add("pack headers, untrimmed pieces", "", newestBytes - sum(pieces.map(({ length }) => length)));
  return usage;
}

async function findNeededPieces(
  repository: Repository,
): Promise<{ readonly segments: readonly NeededSegment[]; readonly metadata: readonly PiecePlace[] }> {
  const segments = new Map<string, NeededSegment>();
  const metadata = new Map<string, PiecePlace>();
  const snapshots = await Array.fromAsync(await repository.snapshots(), (name) => repository.readSnapshot(name));
  const visit = async (places: readonly PiecePlace[], isPinned: boolean): Promise<readonly PiecePlace[]> => {
    const earlier: PiecePlace[] = [];
    for (const place of places) {
      if (metadata.has(pieceLocationKey(place))) continue;
      const record = await repository.readRecord(place);
      const kind = record.stream.split("_")[0] as string;
      for (const piece of [place, ...(record.pages ?? []).flatMap(({ copies }) => copies)])
        metadata.set(pieceLocationKey(piece), piece);
      for (const segment of record.segments)
        if (!segments.has(pieceLocationKey(segment)))
          segments.set(pieceLocationKey(segment), { ...segment, kind, isPinned });
      earlier.push(...record.before.map((backup) => backup.record));
    }
    return earlier;
  };
  const records = snapshots.flatMap(({ streams }) => streams.map(({ record }) => record));
  await visit(await visit(records, false), true);
  return { segments: [...segments.values()], metadata: [...metadata.values()] };
}
