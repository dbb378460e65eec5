import { randomInt } from "node:crypto";
import { isRelightError } from "../../errors.ts";
import { systemClock } from "../../system/clock.ts";
import type { Context } from "../../system/context.ts";
import { inParallel, inTurns } from "../../system/in-parallel.ts";
import { shortNameList, timeText } from "../../text/text.ts";
import { type DataSubset, isInSubset } from "../data-subset.ts";
import { noteOperation } from "../history/operation.ts";
import { logChecks } from "../log/verify-log.ts";
import { groupPacks } from "../packs/pack-objects.ts";
import { type PiecePlace, packPrefix } from "../packs/pack-writer.ts";
import { packIdOf } from "../packs/trimmed-pack.ts";
import { logMissingSnapshots, recheckDamageLog } from "../reports/damage-log.ts";
import { findMissingSnapshots, missingSnapshot, missingSnapshotIds } from "../reports/missing-snapshots.ts";
import { ifWritable, listReports, readReport, reportPrefix, writeReport } from "../reports/reports.ts";
import type { Repository } from "../repository.ts";
import { verifySiteRecords } from "../sites/site-upkeep.ts";
import { ByStream } from "../snapshots/by-stream.ts";
import type { SnapshotName } from "../snapshots/catalogue.ts";
import { isUnreadable, readableSnapshots, splitKey } from "../snapshots/latest-entries.ts";
import { NeededPieces } from "../snapshots/needed-pieces.ts";
import { receiptPrefix } from "../snapshots/receipts.ts";
import { inStoreOrder, RecordUses } from "../snapshots/record-uses.ts";
import { SegmentReader } from "../snapshots/segment-reader.ts";
import { isInShard, realShard, type Shard, shardOfId } from "../snapshots/shard.ts";
import { overlaps } from "../snapshots/shard-cover.ts";
import { packsOf } from "../snapshots/snapshot.ts";
import type { Segment } from "../snapshots/stream-record.ts";
import { correctionPrefix } from "../snapshots/timeline.ts";
import { readLifecycle } from "../store/lifecycle.ts";
import { listOwn } from "../store/object-names.ts";
import { isOfAllSites, siteFolder, siteListPrefix } from "../store/site-folder.ts";
import { objectArchived, smallRequestConcurrency } from "../store/store.ts";
import type { OriginalObject } from "../store/versions.ts";
import { acceptDamage } from "./accept-damage.ts";
import { archiveStates, listOriginals } from "./archived-objects.ts";
import { type Damage, type Finding, failureDamage, sortFindings, toFinding } from "./findings.ts";
import { checkContents, checkPresence, type PackPresence } from "./pack-contents.ts";
import { lastVerification, type VerifiedRepository, verificationKind } from "./verification-reports.ts";

export { damagedPacks } from "./verification-reports.ts";
export type { VerifiedRepository };

export interface VerifyOptions extends Context {
  /** Only the streams of this shard. The first shard also checks what belongs to no stream. */
  readonly shard?: Shard | undefined;
  /** The packs whose messages are verified too. A random share above 0 has at least one. Default: 0. */
  readonly share?: DataSubset | undefined;
  /** Known damage, by its object. Those packs are always read. For a key that cannot read them, they stay damaged. */
  readonly suspects?: ReadonlyMap<string, Damage | undefined> | undefined;
  /** The ids of the snapshots that this host misses. They may have lost their receipts too. */
  readonly missing?: readonly string[] | undefined;
  /** Reports progress: first snapshots read, then bytes of packs. */
  readonly onRead?: ((what: "snapshots" | "packs", done: number, total: number) => void) | undefined;
}

const smallPackBytes = 128 * 1024;

/**
 * Checks all snapshots, records and reports, that no snapshot is missing, and that every pack exists and is not archived.
 * It also checks the messages in the requested share of packs. Throws CANCELLED.
 */
export async function verifyRepository(
  { withSetAside: repository, readsMessages }: Repository,
  { share = 0, suspects, missing = [], shard, signal, onRead }: VerifyOptions = {},
): Promise<VerifiedRepository> {
  const found = new Map<string, Finding>();
  const report = (damage: Finding): void => void (found.has(damage.object) || found.set(damage.object, damage));
  const { snapshots, segments, siteRecords } = await readCatalogue(repository, report, { shard, signal, onRead });
  for (const id of [...(await findMissingSnapshots(repository)).missing, ...missing])
    if (overlaps(shardOfId(id), shard)) report(missingSnapshot(id));
  const isFirst = !shard?.index;
  const others = [
    [reportPrefix, () => repository.store.list(reportPrefix)] as const,
    ...(await listReports(repository)).map((one) => [one.name, () => readReport(repository, one)] as const),
    ...[
      ...(await listOwn(repository.store, correctionPrefix)),
      ...repository.timeline.expiry.notes.map((name) => ({ name })),
      ...(await listOwn(repository.store, siteListPrefix)),
    ].map(({ name }) => [name, () => repository.readNote(name)] as const),
    ...(await repository.keyRing.others()).map((id) => [`keys/${id}`, () => repository.keyRing.verify(id)] as const),
  ];
  await inParallel(isFirst ? others : [], 8, async ([object, check]) => {
    signal?.throwIfAborted();
    // An object that was listed and is missing now was deleted on purpose.
    await check().catch(
      (error: unknown) => isRelightError(error, "OBJECT_MISSING") || report(toFinding(error, object)),
    );
  });
  if (isFirst) await verifySiteRecords(repository, siteRecords, (object, error) => report(toFinding(error, object)));
  // Only stores with versions or tiers have anything to say about the other objects.
  const objects = await listOriginals(repository.store, repository.store.history ? "" : packPrefix);
  const packs = groupPacks(objects.filter(({ name }) => name.startsWith(packPrefix)));
  const there = new Map(packs.map((pack) => [pack.id, pack]));
  const needed = [...segments.keys()].flatMap((pack) => there.get(pack) ?? []);
  const archived = new Set<string>();
  for (const [{ name, archiveTier }, state] of await archiveStates(repository.store, needed, signal)) {
    if (state === "readable") continue;
    archived.add(packPrefix + packIdOf(name));
    report(toFinding(objectArchived(repository.store, name, archiveTier?.name ?? ""), name));
  }
  const reader = new SegmentReader();
  const chosen = new Set(
    [...segments.keys()].filter((pack) => isInSubset(pack, share) || (readsMessages && suspects?.has(`packs/${pack}`))),
  );
  // A small repository must not pass a check of its messages with none of them read. Packs of records have none.
  const withMessages = [...segments].flatMap(([pack, inPack]) => (inPack.size > 0 ? pack : []));
  const isSample = typeof share === "number" && share > 0;
  if (isSample && withMessages.length > 0 && !withMessages.some((pack) => chosen.has(pack)))
    chosen.add(withMessages[randomInt(withMessages.length)] as string);
  const total = [...chosen].reduce((sum, pack) => sum + bytesOf(segments.get(pack)), 0);
  let done = 0;
  let messages = 0;
  let read = 0;
  const verifyPack = async (pack: string, inPack: ReadonlyMap<number, Segment>): Promise<void> => {
    signal?.throwIfAborted();
    const object = `packs/${pack}`;
    const inThisPack = [...inPack.values()];
    const { absence, pieces, truncation }: PackPresence =
      archived.has(object) && there.get(pack)?.objects
        ? {}
        : await checkPresence(repository, there.get(pack), inThisPack);
    const unchecked = readsMessages ? undefined : suspects?.get(object);
    if (absence !== undefined) {
      found.set(object, { code: "OBJECT_MISSING", object, text: absence });
    } else if (unchecked?.offsets) {
      report(unchecked);
    } else if (chosen.has(pack) && !archived.has(object)) {
      read++;
      const onSegment = (segment: Segment): void => {
        messages += segment.messages;
        done += segment.length;
        onRead?.("packs", done, total);
      };
      const finding = await checkContents(pack, {
        repository,
        reader,
        segments: inThisPack,
        pieces,
        signal,
        onSegment,
      });
      if (finding) report(finding);
    }
    if (truncation) report(truncation);
  };
  // A backup with few new messages leaves a small pack. Many of those are read at once, and large ones one by one.
  const inTurn = inTurns(smallRequestConcurrency);
  await inParallel([...segments], smallRequestConcurrency, ([pack, inPack]) =>
    inTurn(() => verifyPack(pack, inPack), chosen.has(pack) ? Math.ceil(bytesOf(inPack) / smallPackBytes) || 1 : 1),
  );
  await inParallel(await logChecks(repository, share, shard, suspects), 8, async ({ object, check }) => {
    signal?.throwIfAborted();
    try {
      const count = await check();
      messages += count;
    } catch (error) {
      if (!isRelightError(error, "OBJECT_MISSING")) report(toFinding(error, object));
    }
  });
  // Only the name of a receipt counts.
  const besides = objects.filter(
    ({ name }) => isFirst && !name.startsWith(packPrefix) && !name.startsWith(receiptPrefix),
  );
  for (const finding of [...needed, ...besides].flatMap(overwriting)) report(finding);
  return {
    snapshots,
    packs: realShard(shard) ? needed.length : there.size,
    read,
    messages,
    ...(await sortFindings(
      repository,
      [...found.values()].sort((a, b) => a.object.localeCompare(b.object)),
    )),
  };
}

function overwriting({ name, overwritten }: OriginalObject): readonly Finding[] {
  if (overwritten === undefined) return [];
  const text = `object was overwritten at ${timeText(overwritten.toISOString())}, so its original version is used instead`;
  return [{ code: "OBJECT_OVERWRITTEN", object: name, text }];
}

/** Collects all referenced packs with their segments. Each record is read only once. */
async function readCatalogue(
  repository: Repository,
  report: (damage: Finding) => void,
  { shard, signal, onRead }: Pick<VerifyOptions, "shard" | "signal" | "onRead">,
): Promise<{
  readonly snapshots: number;
  readonly segments: ReadonlyMap<string, ReadonlyMap<number, Segment>>;
  readonly siteRecords: ReadonlySet<string>;
}> {
  const siteRecords = new Set<string>();
  const segments = new Map<string, Map<number, Segment>>();
  const inPack = (pack: string): Map<number, Segment> => {
    const known = segments.get(pack) ?? new Map<number, Segment>();
    segments.set(pack, known);
    return known;
  };
  const reportPiece = (error: unknown, { pack }: PiecePlace): void => report(toFinding(error, `packs/${pack}`));
  const pieces = new NeededPieces((place) => repository.readPiece(place), {
    onSegment: (segment) => inPack(segment.pack).set(segment.offset, segment),
    onPageCopy: (copy) => repository.readPiece(copy).catch((error: unknown) => reportPiece(error, copy)),
    onFailure: (error, record, part) => {
      // The copies of an unreadable page were reported one by one.
      if (part === "record" || !isUnreadable(error)) reportPiece(error, record);
    },
  });
  const names = (await repository.snapshots()).filter((name) => overlaps(name.shard, shard));
  const packs = new Set<string>();
  const backups = new ByStream(() => new RecordUses());
  let done = 0;
  const onUnreadable = ({ name }: SnapshotName, error: unknown): void => report(toFinding(error, name));
  for await (const { streams, siteRecord } of readableSnapshots(repository, names, onUnreadable, isUnreadable)) {
    if (siteRecord !== undefined) siteRecords.add(siteRecord);
    signal?.throwIfAborted();
    onRead?.("snapshots", done++, names.length);
    const entries = streams.filter((entry) => isInShard(entry, shard));
    packsOf({ streams: entries }, packs);
    for (const entry of entries) backups.get(entry).add(entry, done);
  }
  for (const pack of packs) inPack(pack);
  await inParallel(inStoreOrder(backups.all.values()), smallRequestConcurrency, async ({ record }) => {
    signal?.throwIfAborted();
    await pieces.addBackup(record);
  });
  return { snapshots: names.length, segments, siteRecords };
}

const bytesOf = (segments: ReadonlyMap<number, Segment> | undefined): number =>
  [...(segments?.values() ?? [])].reduce((sum, { length }) => sum + length, 0);

/** A report lists at most this many damaged objects. */
const reportedDamages = 100;

export interface ReportOptions extends Omit<VerifyOptions, "suspects" | "missing"> {
  /** Without this, it also works with read-only access. */
  readonly mustReport?: boolean | undefined;
  /** A person accepts the damage that the last verification or a failed read has found. */
  readonly accepts?: boolean | undefined;
}

/**
 * Verifies a repository and writes a report. Later backups use the report to store the data of damaged packs again.
 * Throws CANCELLED and the repository's errors.
 */
export async function verifyAndReport(
  repository: Repository,
  { accepts, mustReport = accepts, ...options }: ReportOptions = {},
): Promise<VerifiedRepository> {
  const startedAt = systemClock.monotonic();
  const last = await lastVerification(repository, undefined, options.shard);
  const { damages: known = [], accepted: earlier = [] } = last ?? {};
  // A status, which records nothing, may have shown these. So they go into the damage log first, and can be accepted.
  await repository.snapshots({ newest: true });
  const missing = await repository.witness.check({ newestReceipts: true });
  if (accepts) await repository.witness.dismiss();
  const { packs, failures } = await recheckDamageLog(repository.withoutDamageLog());
  const logged = failures.map((failure) => failureDamage(failure));
  const suspects = new Map([
    ...packs.map((pack) => [`packs/${pack}`, undefined] as const),
    ...[...logged, ...earlier, ...known].map((one) => [one.object, one] as const),
  ]);
  const verified = await verifyRepository(repository.withoutDamageLog(), { ...options, suspects, missing });
  const lifecycle = options.shard?.index ? undefined : await readLifecycle(repository.store, last?.lifecycle);
  const found = { ...verified, ...(lifecycle && { lifecycle }) };
  // A full report does not list all that its verification has shown.
  const verifiedBefore = known.length < reportedDamages ? known : found.damages;
  // A verification has no offsets for a damaged record, so the same error identifies it.
  const isLogged = ({ object, text }: Damage): boolean =>
    logged.some((failure) => failure.object === object && failure.text === text);
  const seen = [...verifiedBefore, ...logged, ...found.damages.filter((damage) => !damage.offsets && isLogged(damage))];
  const now = accepts ? { at: (await repository.store.now()).toISOString(), seen } : undefined;
  const { damages, accepted } = acceptDamage(found.damages, { earlier, now });
  await repository.witness.accept(missingSnapshotIds(accepted));
  await ifWritable(logMissingSnapshots(repository, missingSnapshotIds(damages)));
  const report = { ...found, damages: damages.slice(0, reportedDamages), accepted: withEachSnapshotOnce(accepted) };
  const newlyAccepted = accepted.filter(({ since }) => since === now?.at).map(({ object }) => object);
  if (newlyAccepted.length > 0) {
    const summary = `Accepted the damage or loss of ${shortNameList(newlyAccepted)}`;
    const streams = accepted.flatMap((damage) => (damage.since === now?.at ? damage.streams : [])).map(splitKey);
    await noteOperation({ repository, kind: "damage" }, { summary, streams });
  }
  const durationMs = Math.round(systemClock.monotonic() - startedAt);
  const writing = writeReport(repository, verificationKind(options.shard), { ...report, durationMs });
  await (mustReport ? writing : ifWritable(writing));
  return { ...found, damages, accepted };
}

/** A report lists all accepted damage, and thousands of packs can be needed by the same thousands of snapshots. */
function withEachSnapshotOnce<One extends Damage>(damages: readonly One[]): readonly One[] {
  const listed = new Set<string>();
  return damages.map((one) => ({ ...one, snapshots: one.snapshots.filter((id) => !listed.has(id) && listed.add(id)) }));
}

/** Verifies each site by itself, and adds the results up. Objects have their names in the whole store. */
export async function verifySites(sites: readonly Repository[], options: ReportOptions): Promise<VerifiedRepository> {
  const results = await Array.fromAsync(sites, async (repository) => {
    const found = await verifyAndReport(repository, options);
    const stored = (name: string): string =>
      isOfAllSites(name) ? name : siteFolder(repository.site?.number ?? 1) + name;
    return {
      ...found,
      damages: found.damages.map((one) => ({ ...one, object: stored(one.object) })),
      accepted: (found.accepted ?? []).map((one) => ({ ...one, object: stored(one.object) })),
      unavailable: (found.unavailable ?? []).map((one) => ({ ...one, objects: one.objects.map(stored) })),
    };
  });
  const sum = (key: "snapshots" | "packs" | "read" | "messages"): number =>
    results.reduce((all, one) => all + one[key], 0);
  const lifecycle = results.find((one) => one.lifecycle?.expiry)?.lifecycle;
  return {
    snapshots: sum("snapshots"),
    packs: sum("packs"),
    read: sum("read"),
    messages: sum("messages"),
    damages: [...new Map(results.flatMap(({ damages }) => damages.map((one) => [one.object, one]))).values()],
    accepted: [...new Map(results.flatMap(({ accepted }) => accepted.map((one) => [one.object, one]))).values()],
    unavailable: results.flatMap(({ unavailable }) => unavailable),
    ...(lifecycle && { lifecycle }),
  };
}
