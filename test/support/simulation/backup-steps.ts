import { setTimeout as sleep } from "node:timers/promises";
import { compareUndoWithStatus } from "./compare-undo.ts";
import { expiresQuickly, isCopy, isQueue, streamKey } from "./history.ts";
import type { Installation } from "./installation.ts";
import {
  type Alarm,
  isAboutLateBackups,
  isCritical,
  isFindingWarning,
  judgeAgreement,
  judgeEnds,
  judgeMetrics,
  judgeRecoveryActions,
  replayNotifications,
} from "./oracle/alarms.ts";
import { isBacklogWarning, judgeBacklogWarnings } from "./oracle/backlog-warnings.ts";
import { type Finding, idsOf, listIds, type StreamLedger } from "./oracle/stream-ledger.ts";
import { announcementsOf, printedCommands } from "./read-output.ts";
import { dayMs } from "./relight.ts";
import { reportsOnlyLostPacks } from "./repository-steps.ts";

export interface Status {
  readonly alarms: readonly Alarm[];
  readonly notes: readonly Pick<Alarm, "account" | "stream">[];
  readonly streams: readonly {
    readonly account: string;
    readonly stream: string;
    readonly state: string;
    readonly note?: string;
    readonly messages: number;
  }[];
}

/** The agent notifies its receivers within this time. It collects the losses of an accident for up to 30 s. */
const settleMs = 35_000;
const purgeAlarmMs = 15_000;

export async function readStatus({ parts }: Installation): Promise<Status> {
  const {
    alarms = [],
    notes = [],
    streams = [],
  } = (await parts.relight.run<Status>(["status"], { isQuiet: true })).summary;
  return { alarms, notes, streams };
}

/** Backs up everything, or one stream with a command, and then checks what Relight says about the installation. */
export async function backUp(installation: Installation, only?: string, startsAgent = true): Promise<void> {
  const { relight, agent } = installation.parts;
  const onlySpec = only === undefined ? undefined : installation.ledgers.get(only)?.spec;
  if (only !== undefined && !installation.world.has(only)) return;
  for (const action of installation.beforeNextBackup.splice(0)) await action();
  if (startsAgent) await agent?.start();
  await installation.registerRuns();
  const packsBefore = new Set(await relight.list("packs"));
  const snapshotsBefore = await installation.snapshotIds();
  const worldBefore = installation.world;
  let isComplete: boolean;
  if (agent && !onlySpec) isComplete = await agent.backUp();
  else {
    const selection = onlySpec ? [onlySpec.name, "--context", relight.contextOf(onlySpec.place)] : ["--allow-empty"];
    const ran = await relight.run(["backup", ...selection]);
    isComplete = ran.code === 0 || ran.code === 16;
    if (JSON.stringify(ran.summary).includes("max_msg_size")) installation.note("too-large-for-link");
    if (!isComplete && !installation.isDisturbed)
      installation.report([{ invariant: 7, code: "backup-failed", text: ran.brief }]);
  }
  await installation.registerRuns(installation.keys.filter((key) => agesBackups(installation, key, only)));
  await installation.observeCommand();
  const snapshot = await findRequestedSnapshot(installation, snapshotsBefore);
  if (snapshot === undefined) return await resolveSiteConflict(installation);
  if (!isComplete) return;

  const status = await readStatusAfterPurges(installation);
  const world = new Map([...installation.world].filter(([key]) => only === undefined || key === only));
  const rows = currentRows(installation, status);
  const addresses = new Map(
    rows.map(({ account, stream }) => [installation.keyOf(account, stream) ?? "", `${account}/${stream}`]),
  );
  // An agent backs up a renamed account only after its restart.
  for (const key of world.keys()) if (addresses.has(key)) installation.ledgers.get(key)?.backedUp();
  for (const key of world.keys()) judgeBacklogs(installation, key, status);
  const newPacks = (await relight.list("packs")).filter((path) => !packsBefore.has(path));
  const time = new Date(relight.now()).toISOString();
  installation.backups.push({ snapshot, time, world, worldBefore, addresses, newPacks });
  // Times have whole milliseconds, so the next write must not share this one.
  await sleep(2);
  if (only !== undefined) return;
  for (const [key, ledger] of installation.ledgers)
    installation.report(judgeStream(installation, { key, ledger, status, rows }), key);
  judgeExpectedReports(installation, status);
  if (installation.parts.setup.listsAccidents) await compareUndoWithStatus(installation, status);
  await judgeAlarms(installation, status);
}

/** A small removal and a consumer's skipped messages need an alarm of any severity. */
function judgeExpectedReports(installation: Installation, { alarms }: Status): void {
  installation.confirmedReports.clear();
  for (const [key, expected] of installation.expectedReports) {
    installation.note("expected-report");
    const ofStream = alarms.filter(({ account, stream }) => installation.keyOf(account, stream) === key);
    if (ofStream.length > 0) {
      installation.confirmedReports.set(key, expected);
      const isLoss = !expected.consumer && ofStream.some(({ kind }) => kind === "history");
      if (isLoss) installation.ledgers.get(key)?.reportedPurge(expected.ids);
      continue;
    }
    const text = `the status is green, but ${expected.consumer ?? "the stream"} lacks ${listIds(expected.ids)}`;
    installation.report([{ invariant: 2, code: "missing-silently", text }], key);
  }
  installation.expectedReports.clear();
  installation.isCalm = installation.endSlowBackup === undefined;
  for (const warning of alarms.filter(isFindingWarning)) {
    const key = installation.keyOf(warning.account, warning.stream) ?? "";
    installation.note("warning", key);
    // Trimmed messages that no consumer reads are worth a warning too.
    const mayBeUnread = installation.has("trim", key) && !warning.text.includes("missed messages");
    // A restart removes an in-memory consumer, and its successor can skip the backlog.
    const mayHaveRestarted = installation.ledgers.get(key)?.spec.consumers.some(({ isInMemory }) => isInMemory);
    // The application's next start lowers a limit again that the operator has lifted, and that removes messages.
    const isLoweredAgain = installation.has("lifted-limit", key) && warning.text.includes("max_msgs was lowered");
    const mayBeTrue =
      mayBeUnread ||
      isLoweredAgain ||
      installation.has("gaps", key) ||
      (mayHaveRestarted && warning.kind === "skipped-messages");
    if (isCritical(warning) || !(installation.has("accident") || installation.isDisturbed || mayBeTrue))
      reportFalseAlarm(installation, warning);
  }
}

/** Beside the requested backup, an agent makes snapshots of single streams, which repeat older backups of the others. */
async function findRequestedSnapshot(
  installation: Installation,
  before: readonly string[],
): Promise<string | undefined> {
  const { relight, transcript } = installation.parts;
  const added = (await installation.snapshotIds()).filter((id) => id > (before.at(-1) ?? ""));
  if (added.length <= 1) return added[0];
  type Listed = { readonly id: string; readonly streams: number; readonly repeated_streams?: number };
  const { summary } = await relight.run<{ snapshots: readonly Listed[] }>(["snapshots"], { isQuiet: true });
  const countRead = ({ streams, repeated_streams = 0 }: Listed): number => streams - repeated_streams;
  const candidates = summary.snapshots?.filter(({ id }) => added.includes(id)) ?? [];
  const requested = candidates.toSorted((a, b) => countRead(a) - countRead(b)).at(-1)?.id ?? added.at(-1);
  if (requested !== added.at(-1)) transcript.push(`    snapshot ${added.at(-1)} overlapped the backup ${requested}`);
  return requested;
}

/**
 * The agent asks the server about a queue's purge before it records the event. If the server restarts meanwhile, that
 * request must time out first, so the alarm can follow the next backup by some seconds.
 */
async function readStatusAfterPurges(installation: Installation): Promise<Status> {
  const purgedQueues = [...installation.ledgers].filter(
    ([key, ledger]) => isQueue(ledger.spec) && installation.has("purge", key) && ledger.missing("lost").length > 0,
  );
  const deadline = Date.now() + (installation.parts.agent?.isRunning ? purgeAlarmMs : 0);
  for (;;) {
    const status = await readStatus(installation);
    const alarmed = status.alarms.map(({ account, stream }) => installation.keyOf(account, stream));
    if (purgedQueues.every(([key]) => alarmed.includes(key)) || Date.now() >= deadline) return status;
    await sleep(500);
  }
}

function judgeBacklogs(installation: Installation, key: string, { alarms }: Status): void {
  const ledger = installation.ledgers.get(key) as StreamLedger;
  const own = alarms.filter(({ account, stream }) => installation.keyOf(account, stream) === key);
  const proven = ledger.backlogs.backedUp(ledger.view);
  // A loss has its own alarm, and a damaged backup proves nothing.
  // The warning about a lowered limit stands for the backlogs that it has removed.
  const isLowered = own.some(({ kind, text }) => kind === "removed-messages" && text.includes("lowered"));
  const isExempt =
    isLowered || own.some(isCritical) || installation.has("lost-packs") || installation.has("rename-account");
  if (isExempt) ledger.backlogs.owed.clear();
  // Both can make a consumer wait for messages that it has acknowledged before.
  const mayRepeat = installation.has("recovery") || installation.has("accident");
  const maxMissed = (consumer: string): number => (mayRepeat ? Number.POSITIVE_INFINITY : ledger.countMissed(consumer));
  installation.report(
    [...judgeBacklogWarnings(own.filter(isBacklogWarning), isExempt ? new Map() : proven, maxMissed)],
    key,
  );
}

/** Without those of an account's former name. */
const currentRows = ({ parts: { relight } }: Installation, { streams }: Status): Status["streams"] =>
  streams.filter(({ account }) => account.startsWith(relight.accountOf({ place: "APP" })) || account === "SHOP");

/** A run counts for the streams that it backs up, and for those that may be gone for good. A lost one keeps its history. */
function agesBackups(installation: Installation, key: string, only: string | undefined): boolean {
  const { spec, view } = installation.ledgers.get(key) as StreamLedger;
  const mayBeReleased = spec.isTenant === true || installation.has("release") || installation.has("rename-account");
  if (view) return only === undefined || only === key;
  // The agent may have read the stream just before the step that removed it.
  return mayBeReleased || installation.parts.agent !== undefined;
}

/** An old disk that returns counts as a second set of servers. Only that set still runs, so the operator chooses it. */
async function resolveSiteConflict(installation: Installation): Promise<void> {
  const { relight, agent } = installation.parts;
  const conflict = (await readStatus(installation)).alarms.find(({ kind }) => kind === "site");
  const move = printedCommands(conflict?.cure).find(([, verb]) => verb === "move");
  if (!conflict || !move) return;
  if (!installation.has("disk-returns") && !installation.has("rollback"))
    installation.report([{ invariant: 7, code: "false-alarm", text: conflict.text }]);
  installation.isOver = true;
  installation.note("site-move");
  await agent?.stop();
  await purgeInConflict(installation);
  const moved = await relight.run([...move, "--yes"]);
  if (moved.code === 0 && (await relight.run(["status"], { isQuiet: true })).code === 0) {
    const text = "the status is green after a site move, before any backup has compared the servers";
    installation.report([{ invariant: 2, code: "missing-silently", text }]);
  }
  await relight.run(["backup", "--allow-empty"]);
  await mergeSetAside(installation);
  const status = await readStatus(installation);
  if (status.alarms.some(({ kind }) => kind === "site"))
    installation.report([{ invariant: 3, code: "alarm-stays", text: `${moved.brief} left the site conflict open` }]);
  for (const [key, ledger] of installation.ledgers)
    installation.report(
      judgeStream(installation, { key, ledger, status, rows: currentRows(installation, status) }),
      key,
    );
}

/** The messages that the stream got on the returned disk are then only in the backups of the site that the move ends. */
async function purgeInConflict(installation: Installation): Promise<void> {
  const { purgesInConflict: key = "", parts } = installation;
  const ledger = installation.ledgers.get(key);
  if (!ledger?.view) return;
  await parts.relight.run(["backup", "--allow-empty"]);
  ledger.backedUp();
  await parts.application.request(ledger.spec, "PURGE");
  installation.note("purge", key);
  await installation.observe((spec) => streamKey(spec) === key);
}

/** Runs the merges that the warnings about set-aside snapshots print. They must end those warnings. */
async function mergeSetAside(installation: Installation): Promise<void> {
  const { relight } = installation.parts;
  const readWarnings = async () => (await readStatus(installation)).alarms.filter(({ kind }) => kind === "set-aside");
  const outputs: string[] = [];
  const leftInBackup = new Set<string>();
  for (const cure of new Set((await readWarnings()).map((warning) => warning.cure))) {
    type Report = {
      readonly streams: readonly { stream: string; status: string }[];
      readonly loss_report: { readonly only_in_backup: readonly { stream: string; reason: string }[] };
    };
    const merged = await relight.run<Report>([...(printedCommands(cure)[0] ?? []), "--yes"]);
    installation.note("recovery");
    await installation.observeCommand(announcementsOf(merged, installation));
    for (const { stream, reason } of merged.summary.loss_report?.only_in_backup ?? [])
      if (reason === "limits" || reason === "rewritten") leftInBackup.add(stream);
    if (reportsOnlyLostPacks(installation, merged))
      for (const { stream, status } of merged.summary.streams ?? []) if (status === "failed") leftInBackup.add(stream);
    outputs.push(merged.brief);
  }
  if (outputs.length === 0) return;
  await relight.run(["backup", "--allow-empty"]);
  for (const { account, stream, text } of await readWarnings()) {
    // The merge has said that the limits leave no room, that both sets have written a key, or that the snapshot is
    // damaged. The warning is still true.
    if (leftInBackup.has(stream ?? "")) continue;
    const finding = { invariant: 3, code: "alarm-stays", text: `${outputs.join("; ")} left open: ${text}` } as const;
    installation.report([finding], installation.keyOf(account, stream));
  }
}

const minDeletedKeys = 10;

/** A tenth of a stream is a loss, and so are ten deleted keys. Only limits and rewrites leave so few missing. */
function minReported(installation: Installation, { spec, view }: StreamLedger): number {
  // The agent compares a purge with what the queue has a moment later, which may include new jobs.
  if (isQueue(spec) && installation.has("purge", streamKey(spec))) return Math.max(1, (view?.messageCount ?? 0) / 9);
  if (spec.kind === "kv") return installation.has("delete-keys") ? minDeletedKeys : 3;
  // New objects offset deleted ones.
  if (installation.has("delete-keys", streamKey(spec))) return minDeletedKeys + idsOf(view).length;
  return spec.maxMessages ? 5 : 1;
}

/** A documented limit: the keys that a bucket has gained within the last day may be a burst, whose deletion does not count. */
function isEndOfBurst(installation: Installation, key: string): boolean {
  // Only deletions leave markers. A purge, a rollback or a lost disk leaves none, and must always be reported.
  const { view } = installation.ledgers.get(key) as StreamLedger;
  const markerCount = (view?.messageCount ?? 0) - idsOf(view).length;
  if (!installation.has("delete-keys", key) || markerCount < minDeletedKeys) return false;
  const dayAgoMs = installation.parts.relight.now() - dayMs;
  const earlier = installation.backups.slice(0, -1).filter(({ world }) => world.has(key));
  const sinceDayAgo = earlier.slice(
    Math.max(
      0,
      earlier.findLastIndex(({ time }) => Date.parse(time) < dayAgoMs),
    ),
  );
  return sinceDayAgo.some(({ world }) => idsOf(world.get(key)).length < minDeletedKeys);
}

function judgeStream(
  installation: Installation,
  { key, ledger, status, rows }: { key: string; ledger: StreamLedger; status: Status; rows: Status["streams"] },
): Finding[] {
  const findings: Finding[] = [];
  const isThis = ({ account, stream }: Pick<Alarm, "account" | "stream">): boolean =>
    installation.keyOf(account, stream) === key;
  // A warning must not stand in for the report of a loss.
  const warningNotes = ["consumer missed messages", "consumer skipped messages", "messages may be missing"];
  const isNamed =
    status.alarms.some((alarm) => isThis(alarm) && !isBacklogWarning(alarm) && !isFindingWarning(alarm)) ||
    status.streams.some((row) => isThis(row) && row.state !== "safe" && !warningNotes.includes(row.note ?? ""));
  const lost = ledger.missing("lost");
  const mayBeUsual = !ledger.hasReportedLoss && isEndOfBurst(installation, key);
  const isWarned = status.alarms.some((alarm) => isThis(alarm) && alarm.kind === "removed-messages");
  const needsWarning = ledger.spec.kind === "limits" && ledger.spec.consumers.length === 0 && lost.length > 0;
  const isSilent = lost.length >= minReported(installation, ledger) || (needsWarning && !isWarned);
  if (!isNamed && isSilent && !mayBeUsual)
    findings.push({
      invariant: 2,
      code: "missing-silently",
      text: `the status is green, but backed-up messages are missing: ${listIds(lost)}`,
    });
  installation.retention.settleDeletion(key, { isExpected: !isNamed });
  if (isNamed) ledger.reported();
  else ledger.excuse();

  const stated = rows.find(isThis)?.messages;
  const isSteady = !isCopy(ledger.spec) && !expiresQuickly(ledger.spec);
  if (ledger.view && isSteady && stated !== ledger.view.messageCount)
    findings.push({
      invariant: 4,
      code: "wrong-status-count",
      text: `the status counts ${stated} messages instead of ${ledger.view.messageCount}`,
    });
  return findings;
}

export function reportFalseAlarm(
  installation: Installation,
  { account, stream, text }: Pick<Alarm, "account" | "stream" | "text">,
): void {
  const key = installation.keyOf(account, stream);
  const spec = installation.ledgers.get(key ?? "")?.spec;
  const isAmbiguous = spec && isQueue(spec) && text.includes("two server restarts");
  const code = text.includes("two sets of servers claim") ? "false-claim" : "false-alarm";
  installation.report([{ invariant: 7, code: isAmbiguous ? "false-queue-recreation" : code, text }], key);
}

async function judgeAlarms(installation: Installation, status: Status): Promise<void> {
  const { agent } = installation.parts;
  const critical = status.alarms.filter((alarm) => isCritical(alarm) && !installation.ignoredAlarms.has(alarm.id));
  const sent = agent?.notifications.flatMap(({ began = [] }) => began).filter(isCritical) ?? [];
  for (const alarm of [...critical, ...sent]) {
    // No step deletes a snapshot of the repository itself, so no accident explains this alarm.
    if (alarm.id === "missing-snapshots")
      installation.report([{ invariant: 7, code: "false-missing-snapshot", text: alarm.text }]);
    const key = installation.keyOf(alarm.account, alarm.stream) ?? "";
    const isRealDamage = alarm.kind === "damaged" && installation.has("lost-packs");
    // The agent may store the audit event only after a backup has found nothing.
    const isRealPurge = alarm.text.includes("was purged") && installation.has("purge", key);
    const isRealSkip = alarm.kind === "consumer" && installation.has("dropped-backlog", key);
    const isExplained =
      installation.isDisturbed ||
      isRealDamage ||
      isRealPurge ||
      isRealSkip ||
      (isAboutLateBackups(alarm) && installation.has("pause"));
    if (!isExplained && !installation.explainedAlarms.has(alarm.id))
      reportFalseAlarm(installation, { ...alarm, text: `${alarm.kind}: ${alarm.text}` });
    installation.explainedAlarms.add(alarm.id);
  }
  if (agent) installation.report(await compareViews(installation, status));
  if (agent && installation.standingLosses) {
    // A loss that is restored and lost again before a backup reopens with its id, so earlier ends do not count.
    const { ids, judgedNotifications } = installation.standingLosses;
    const newNotifications = agent.notifications.slice(judgedNotifications);
    installation.report(judgeEnds(newNotifications, ids, "without a recovery or a release"));
    const lasting = replayNotifications(agent.notifications).open.filter(({ kind, account, stream }) => {
      const spec = installation.ledgers.get(installation.keyOf(account, stream) ?? "")?.spec;
      return kind === "history" && spec && !spec.maxAgeSeconds;
    });
    installation.standingLosses = {
      ids: new Set(lasting.map(({ id }) => id)),
      judgedNotifications: agent.notifications.length,
    };
  }
  // A slow backup may still commit the messages that an accident has taken.
  if (!status.alarms.some(isCritical) && !installation.endSlowBackup) installation.isDisturbed = false;
}

async function compareViews(installation: Installation, first: Status): Promise<Finding[]> {
  const agent = installation.parts.agent;
  let status = first;
  for (const began = Date.now(); agent; status = await readStatus(installation)) {
    const { web, metrics } = await agent.openAlarms();
    const { open, findings } = replayNotifications(agent.notifications);
    findings.push(...judgeRecoveryActions(web));
    const differences = judgeAgreement(status.alarms, { "web API": web, webhook: open });
    differences.push(...judgeMetrics(web, metrics));
    if (differences.length === 0 || Date.now() - began > settleMs) return [...findings, ...differences];
    await sleep(Math.max(100, (Date.now() - began) / 2));
  }
  return [];
}

/** Backups that cannot succeed, because the servers or the repository are away. */
export async function attemptBackups({ parts: { agent, relight } }: Installation, attempts: number): Promise<void> {
  for (let attempt = 0; attempt < attempts; attempt++) {
    if (agent?.isRunning) await agent.pressBackup().then(() => sleep(300));
    else await relight.run(["backup", "--timeout", "1s"]);
  }
}
