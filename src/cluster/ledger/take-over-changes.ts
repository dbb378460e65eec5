import type { Repository } from "../../repository/repository.ts";
import { type RestoreRecord, readRestores } from "../../repository/restores/restore-records.ts";
import { keyOf, latestEntries } from "../../repository/snapshots/latest-entries.ts";
import { type Release, readReleases } from "../../repository/snapshots/releases.ts";
import type { LedgerStream } from "../state/ledger.ts";
import { changeLedgerFile, readLedgerFile } from "./ledger-file.ts";

/** A person who has released a deleted stream has said that it is gone on purpose. Throws the store's errors. */
export async function takeOverReleases(repository: Repository, path: string): Promise<void> {
  const releases = await readReleases(repository);
  if (releases.length === 0) return;
  const backups = await latestEntries(repository);
  const releaseOf = ({ account, name: stream, created, goneOnRequestAt, owed }: LedgerStream): Release | undefined =>
    goneOnRequestAt || owed || created === null || backups.has(keyOf({ account, stream }))
      ? undefined
      : releases.find(
          (one) => keyOf(one) === keyOf({ account, stream }) && Date.parse(created) <= Date.parse(one.until),
        );
  if (!(await readLedgerFile(path))?.streams.some(releaseOf)) return;
  await changeLedgerFile(path, (ledger) => ({
    ...ledger,
    streams: ledger.streams.map((one) => (releaseOf(one) ? { ...one, goneOnRequestAt: one.seenAt } : one)),
  }));
}

/** An undo can give messages new sequences, so its result replaces the ledger's counters. Throws the store's errors. */
export async function takeOverUndos(repository: Repository, path: string): Promise<void> {
  const undos = (await readRestores(repository)).filter(({ renumbered, isElsewhere }) => renumbered && !isElsewhere);
  const undoOf = ({ account, name: stream, counters, countersAt, owed }: LedgerStream): RestoreRecord | undefined =>
    undos.findLast(
      (one) =>
        keyOf(one) === keyOf({ account, stream }) &&
        !owed &&
        Date.parse(one.at) > Date.parse(countersAt ?? "") &&
        one.after.lastSequence >= (counters?.lastSeq ?? 0),
    );
  if (undos.length === 0 || !(await readLedgerFile(path))?.streams.some(undoOf)) return;
  await changeLedgerFile(path, (ledger) => ({
    ...ledger,
    streams: ledger.streams.map((one) => withUndo(one, undoOf(one))),
  }));
}

function withUndo(known: LedgerStream, undo: RestoreRecord | undefined): LedgerStream {
  if (undo === undefined) return known;
  const { created, messages, bytes = 0, firstSequence = 0, lastSequence, firstTime = null, lastTime } = undo.after;
  const counters = { messages, bytes, firstSeq: firstSequence, lastSeq: lastSequence, firstTime, lastTime, deleted: 0 };
  return { ...known, created, createdToo: [], counters, countersAt: undo.at, consumers: [], anew: null };
}
