import { randomInt } from "node:crypto";
import { asRelightError, type ErrorCode, isRelightError } from "../errors.ts";
import { groupDigits } from "../text.ts";
import { isDamage, readableSnapshots } from "./latest-entries.ts";
import { listOwn } from "./object-names.ts";
import type { PiecePlace } from "./pack-writer.ts";
import { ifWritable, listReports, readReport, reportPrefix, writeReport } from "./reports.ts";
import type { Repository } from "./repository.ts";
import { SegmentReader } from "./segment-reader.ts";
import type { Segment } from "./stream-record.ts";
import { correctionPrefix } from "./timeline.ts";

export interface VerifyOptions {
  /** The share of packs whose messages are verified too. They are chosen at random, at least one. Default: 0. */
  readonly share?: number | undefined;
  /** Previously damaged objects, such as "packs/5f1c...". Their messages are always read. */
  readonly suspects?: ReadonlySet<string> | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Reports progress: first snapshots read, then bytes of packs. */
  readonly onRead?: ((what: "snapshots" | "packs", done: number, total: number) => void) | undefined;
}

/** A missing or corrupt object. */
export interface Damage {
  readonly code: ErrorCode;
  /** The object: "packs/5f1c...". */
  readonly object: string;
  readonly text: string;
  /** Streams that need it: "APP/ORDERS". */
  readonly streams: readonly string[];
  /** Ids of the snapshots that need it, oldest first. */
  readonly snapshots: readonly string[];
}

export interface VerifiedRepository {
  readonly snapshots: number;
  readonly packs: number;
  /** Packs whose messages were read. */
  readonly read: number;
  readonly messages: number;
  readonly damages: readonly Damage[];
}

type Found = Omit<Damage, "streams" | "snapshots">;

/**
 * Checks all snapshots, records and reports, and that every pack exists. It also checks the messages in the requested
 * share of packs. Throws CANCELLED.
 */
export async function verifyRepository(
  repository: Repository,
  { share = 0, suspects, signal, onRead }: VerifyOptions = {},
): Promise<VerifiedRepository> {
  const found = new Map<string, Found>();
  const report = (damage: Found): void => void (found.has(damage.object) || found.set(damage.object, damage));
  const { snapshots, segments } = await readCatalogue(repository, report, { signal, onRead });
  const others = [
    [reportPrefix, () => repository.store.list(reportPrefix)] as const,
    ...(await listReports(repository)).map((one) => [one.name, () => readReport(repository, one)] as const),
    ...(await listOwn(repository.store, correctionPrefix)).map(
      ({ name }) => [name, () => repository.readNote(name)] as const,
    ),
    ...(await repository.keyRing.others()).map((id) => [`keys/${id}`, () => repository.keyRing.verify(id)] as const),
  ];
  for (const [object, check] of others) {
    signal?.throwIfAborted();
    // An object that was listed and is missing now was deleted on purpose.
    await check().catch((error: unknown) => isRelightError(error, "OBJECT_MISSING") || report(toDamage(error, object)));
  }
  const there = new Map((await repository.packs()).map((pack) => [pack.id, pack]));
  const reader = new SegmentReader();
  const chosen = new Set(
    [...segments.keys()].filter((pack) => Math.random() < share || suspects?.has(`packs/${pack}`)),
  );
  // A small repository must not pass a check of its messages with none of them read.
  if (share > 0 && chosen.size === 0 && segments.size > 0) chosen.add([...segments.keys()][randomInt(segments.size)]!);
  const total = [...chosen].reduce((sum, pack) => sum + bytesOf(segments.get(pack)), 0);
  let done = 0;
  let messages = 0;
  let read = 0;
  for (const [pack, inPack] of segments) {
    signal?.throwIfAborted();
    const object = `packs/${pack}`;
    const end = [...inPack.values()].reduce((most, { offset, length }) => Math.max(most, offset + length), 0);
    const bytes = there.get(pack)?.bytes;
    if (bytes === undefined || bytes < end) {
      const text =
        bytes === undefined
          ? "it is missing"
          : `it has ${groupDigits(bytes)} bytes, and should have ${groupDigits(end)}`;
      found.set(object, { code: "OBJECT_MISSING", object, text });
    } else if (chosen.has(pack)) {
      read++;
      try {
        const inOrder = [...inPack.values()].sort((a, b) => a.offset - b.offset);
        for await (const [segment, content] of repository.readPieces(inOrder)) {
          signal?.throwIfAborted();
          messages += checkSegment(repository, segment, content, reader);
          done += segment.length;
          onRead?.("packs", done, total);
        }
      } catch (error) {
        signal?.throwIfAborted();
        report(toDamage(error, object));
      }
    }
  }
  const damages = found.size === 0 ? [] : await withUsers(repository, found);
  return { snapshots, packs: there.size, read, messages, damages };
}

/** Collects all referenced packs with their segments. Each record is read only once. */
async function readCatalogue(
  repository: Repository,
  report: (damage: Found) => void,
  { signal, onRead }: Pick<VerifyOptions, "signal" | "onRead">,
): Promise<{ readonly snapshots: number; readonly segments: ReadonlyMap<string, ReadonlyMap<number, Segment>> }> {
  const visited = new Set<string>();
  const segments = new Map<string, Map<number, Segment>>();
  const inPack = (pack: string): Map<number, Segment> => {
    const known = segments.get(pack) ?? new Map<number, Segment>();
    segments.set(pack, known);
    return known;
  };
  const visit = async (place: PiecePlace): Promise<void> => {
    const key = `${place.pack} ${place.offset}`;
    if (visited.has(key)) return;
    visited.add(key);
    const record = await repository.readRecord(place).catch((error) => report(toDamage(error, `packs/${place.pack}`)));
    for (const segment of record?.segments ?? []) inPack(segment.pack).set(segment.offset, segment);
    for (const earlier of record?.before ?? []) await visit(earlier.record);
  };
  const names = await repository.snapshots();
  let done = 0;
  for await (const { streams } of readableSnapshots(repository, names, ({ name }, error) =>
    report(toDamage(error, name)),
  )) {
    signal?.throwIfAborted();
    onRead?.("snapshots", done++, names.length);
    for (const { record, packs } of streams) {
      for (const pack of [record.pack, ...packs]) inPack(pack);
      await visit(record);
    }
  }
  return { snapshots: names.length, segments };
}

const bytesOf = (segments: ReadonlyMap<number, Segment> | undefined): number =>
  [...(segments?.values() ?? [])].reduce((sum, { length }) => sum + length, 0);

/** Adds the streams and snapshots that need each damaged object. */
async function withUsers(repository: Repository, found: ReadonlyMap<string, Found>): Promise<readonly Damage[]> {
  const users = new Map(
    [...found.keys()].map((object) => [object, { streams: new Set<string>(), snapshots: new Set<string>() }]),
  );
  for (const name of await repository.snapshots()) {
    const snapshot = await repository.readSnapshot(name).catch(() => undefined);
    for (const { account, stream, record, packs } of snapshot?.streams ?? []) {
      for (const pack of [record.pack, ...packs]) {
        const user = users.get(`packs/${pack}`);
        user?.streams.add(`${account}/${stream}`);
        user?.snapshots.add(name.id);
      }
    }
  }
  return [...found.values()].map((damage) => {
    const { streams = [], snapshots = [] } = users.get(damage.object) ?? {};
    return { ...damage, streams: [...streams].sort(), snapshots: [...snapshots] };
  });
}

function checkSegment(repository: Repository, segment: Segment, content: Uint8Array, reader: SegmentReader): number {
  const messages = reader.read(content, () => {});
  if (messages === segment.messages && repository.hash.ofSegment(content) === segment.name) return messages;
  throw new TypeError(`messages ${segment.first} to ${segment.last} are not what was stored`);
}

function toDamage(error: unknown, object: string): Found {
  if (isRelightError(error, "WRONG_KEY")) throw error;
  const { code, message } = asRelightError(error);
  const text = error instanceof TypeError ? error.message : message.replace(object, "it");
  return { code: code === "INTERNAL" ? "REPOSITORY_DAMAGED" : code, object, text };
}

const kind = "verification";
/** A report lists at most this many damaged objects. */
const reportedDamages = 100;

/**
 * Verifies a repository and writes a report. Later backups use the report to store the data of damaged packs again.
 * Without `mustReport` it also works with read-only access. Throws CANCELLED and the repository's errors.
 */
export async function verifyAndReport(
  repository: Repository,
  { mustReport, ...options }: Omit<VerifyOptions, "suspects"> & { readonly mustReport?: boolean } = {},
): Promise<VerifiedRepository> {
  const known = repository.readsMessages ? await lastDamages(repository) : [];
  const suspects = new Set(known.map(({ object }) => object));
  const verified = await verifyRepository(repository, { ...options, suspects });
  const report = { ...verified, damages: verified.damages.slice(0, reportedDamages) };
  const writing = writeReport(repository, kind, report);
  await (mustReport ? writing : ifWritable(writing));
  return verified;
}

/** Packs that the last verification found damaged. */
export async function damagedPacks(repository: Repository): Promise<ReadonlySet<string>> {
  return new Set((await lastDamages(repository)).map(({ object }) => object.replace(/^packs\//, "")));
}

async function lastDamages(repository: Repository): Promise<readonly Damage[]> {
  const last = (await listReports(repository, kind)).at(-1);
  if (last === undefined) return [];
  try {
    return ((await readReport(repository, last)) as VerifiedRepository).damages;
  } catch (error) {
    // The next verification lists this report as damaged.
    if (isDamage(error)) return [];
    throw error;
  }
}
