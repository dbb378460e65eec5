import { isBucketName } from "../archive/read/bucket-content.ts";
import { accountName } from "../backup/repository/account-name.ts";
import { accountsOfRun } from "../backup/repository/accounts-of-run.ts";
import type { SiteSource } from "../backup/repository/site-accounts.ts";
import { ExitCode, RelightError } from "../errors.ts";
import { shellCommand } from "../hints/shell-command.ts";
import type { Session } from "../jetstream/session.ts";
import type { Repository } from "../repository/repository.ts";
import { keyOf, latestEntries } from "../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../repository/snapshots/snapshot.ts";
import { entryWord, type KeysPlan } from "../restore/plan/keys-plan.ts";
import type { Accident, FoundAccident } from "../restore/undo/find-accidents.ts";
import { Accidents, isBetweenBackups } from "../restore/undo/find-accidents.ts";
import { accidentText } from "../restore/undo/merge-report.ts";
import { exitCodeOf } from "../results/exit-code-of.ts";
import { restoreResultJson } from "../results/restore-result-json.ts";
import { statesAt } from "../source/choose-state.ts";
import type { RemovedAgain } from "../source/merge/within-limits.ts";
import { repositorySources } from "../source/repository-source.ts";
import { selectStreams } from "../source/select-streams.ts";
import { nameList } from "../text/text.ts";
import type { RestoreFlags } from "./options/restore-options.ts";
import { printMessage, printSummary, printText, reportError } from "./output/print-text.ts";
import { suggest } from "./output/suggest.ts";
import type { SessionContext } from "./run-command.ts";
import { runRestore } from "./run-restore.ts";

export interface UndoFlags
  extends Pick<RestoreFlags, "liftMaxAge" | "safetyDir" | "yes" | "dryRun" | "progress" | "json"> {
  readonly to?: Date | undefined;
  readonly key?: readonly string[] | undefined;
}

/** `relight undo` without a stream. */
export async function listAccidents(
  source: Session | SiteSource,
  repository: Repository,
  { json, signal }: UndoFlags & { readonly signal?: AbortSignal | undefined },
): Promise<ExitCode> {
  const [ofRun] = await accountsOfRun(repository, source, { signal });
  const known = "survey" in source ? await latestEntries(repository) : new Map();
  const { done, failedAccounts } = await ofRun.visit(known, {}, async ({ session, account }) => {
    const found = await (await Accidents.open(repository, session)).all();
    return { account, session, found, present: [] };
  });
  const accidents = done.flatMap(({ found, account }) => found.map((one) => ({ ...accidentJson(one), account })));
  const exitCode = failedAccounts.length > 0 ? ExitCode.incomplete : ExitCode.ok;
  for (const { account, error } of failedAccounts)
    printMessage(`relight: ${account} was not looked at: ${error.message}\n`);
  if (json) return printSummary("undo", exitCode, { accidents, streams: [] });
  if (accidents.length === 0) printText("No stream has lost anything that a backup has.\n");
  for (const { account, session, found } of done) {
    for (const [stream, [last, ...earlier]] of Map.groupBy(found, (one) => one.stream)) {
      const name = nameToType(session, { account, stream });
      const where = name === stream ? "" : `In ${account}, `;
      if (last) printText(suggest(`${where}${accidentText(last)}.\n  ${shellCommand`relight undo ${name}`}\n`));
      printEarlier(earlier, name);
    }
  }
  return exitCode;
}

/** The flags of a site lead to every account, so a command has to name it. */
const nameToType = ({ api }: Session, entry: Pick<StreamEntry, "account" | "stream">): string =>
  api.account === undefined ? entry.stream : keyOf(entry);

/** `relight undo <stream>`. Throws STREAM_NOT_FOUND, and what a merge throws. */
export async function undoStream(
  context: SessionContext,
  repository: Repository,
  name: string,
  flags: UndoFlags,
): Promise<ExitCode> {
  const { session } = context;
  const { to, key: keys, json } = flags;
  const account = await accountName(session.api);
  const [state, other] = await selectStreams(repository, { snapshot: "latest", at: to, streams: [name], account });
  if (!state || other) {
    throw new RelightError("USAGE", `${name} is more than one stream`, {
      hint: `For several streams: ${shellCommand`relight restore ${to?.toISOString() ?? "latest"} ${name} --if-exists merge`}`,
    });
  }
  const finder = to ? undefined : await Accidents.open(repository, session);
  const accidents = (await finder?.of(state.entry)) ?? [];
  const [last, ...earlier] = accidents;
  if (last && !json) printText(`${accidentText(last)}.\n`);
  // States do not show every loss, so the messages have the last word.
  const states = last?.states ?? (await finder?.latestStates(state)) ?? [state];
  // Of a key, the newest entry counts, also if it is a deletion after the loss.
  const isLaterWanted =
    isBucketName(state.entry.stream) && states.every(({ entry }) => entry.takenAt < state.entry.takenAt);
  const sources = repositorySources(repository, isLaterWanted ? [...states, state] : states);
  const results = await runRestore(
    context,
    { ...flags, ifExists: "merge" },
    {
      sources,
      repository,
      bucket: { to, keys },
      evenIfConsumed: to !== undefined || isBetweenBackups(last, state.entry),
      endsLoss: last !== undefined,
    },
  );
  const errors = results.flatMap((result) => ("error" in result ? [result.error] : []));
  const [result] = results;
  const removed = result?.status === "skipped" && (to || last) ? result.plan.merge?.removedAgain : undefined;
  const refused = removed?.length
    ? noRoom(nameToType(session, state.entry), removed, to?.toISOString() ?? "latest")
    : undefined;
  if (refused) reportError(refused);
  const exitCode = refused?.exitCode ?? exitCodeOf(errors, results.length);
  if (json)
    return printSummary("undo", exitCode, {
      accidents: accidents.map(accidentJson),
      streams: results.map(restoreResultJson),
    });
  const typed = nameToType(session, state.entry);
  printEarlier(earlier, typed);
  if (!to && result?.status === "skipped" && result.plan.merge && result.plan.config.retention !== "limits")
    printQueueHint(typed, state.entry);
  if (!to && !last && result?.status === "skipped" && result.plan.keys && !result.plan.config.mirror)
    await printWayBack(context, repository, state.entry, result.plan.keys, keys);
  return exitCode;
}

/** A server counts a message as acknowledged that is purged after its delivery. */
function printQueueHint(stream: string, { takenAt }: StreamEntry): void {
  const command = shellCommand`relight undo ${stream} --to ${takenAt}`;
  printText(
    suggest(`If it was purged all the same, name a time before that, such as that of a backup:\n  ${command}\n`),
  );
}

/** Suggests the last backup that is older than the bucket's last write. */
async function printWayBack(
  { session }: SessionContext,
  repository: Repository,
  last: StreamEntry,
  { kind }: KeysPlan,
  keys: readonly string[] = [],
): Promise<void> {
  const { state } = await session.api.streamInfo(last.stream);
  const before = (await statesAt(repository, new Date(Date.parse(state.last_ts) - 1))).get(keyOf(last));
  const to = (before?.entry ?? last).takenAt;
  const command = shellCommand`relight undo ${nameToType(session, last)} --to ${to} ${{ typed: keys.flatMap((key) => ["--key", key]) }}`;
  const need = `To undo ${entryWord(kind)}s that were overwritten or deleted, name a time with --to, such as that of a backup:`;
  printText(suggest(`${need}\n  ${command}\n`));
}

const accidentJson = ({ states: _states, ...accident }: FoundAccident): Accident => accident;

function printEarlier(accidents: readonly Accident[], stream: string): void {
  for (const one of accidents) {
    printText(
      suggest(`Earlier, ${accidentText(one)}.\n  ${shellCommand`relight undo ${stream} --to ${one.backup}`}\n`),
    );
  }
}

function noRoom(stream: string, removed: readonly RemovedAgain[], snapshot: string): RelightError {
  const isAge = removed.every(({ limit }) => limit === "max_age");
  return new RelightError("RESTORE_REFUSED", `the limits of "${stream}" leave no room for what it has lost`, {
    context: { stream },
    hint: isAge
      ? `Remove its max_age: ${shellCommand`relight undo ${stream} --to ${snapshot === "latest" ? undefined : snapshot} --lift-max-age`}`
      : `Raise ${nameList(removed.map(({ limit }) => limit))} with "nats stream edit", and run this again.`,
  });
}
