import { setTimeout as sleep } from "node:timers/promises";
import { backUp, readStatus, reportFalseAlarm } from "./backup-steps.ts";
import { comparePlans, contextFlags, listAccidents } from "./compare-interfaces.ts";
import { playApplicationStep } from "./event-steps.ts";
import { expiresQuickly, isBucket, isQueue, type OperatorStep, streamKey } from "./history.ts";
import type { Installation } from "./installation.ts";
import { type Alarm, isAboutLateBackups, isCritical } from "./oracle/alarms.ts";
import { type Announcement, idsOf, listIds, type StreamLedger } from "./oracle/stream-ledger.ts";
import { announcementsOf, isRefusedForWorkers, printedCommands } from "./read-output.ts";
import type { Ran } from "./relight.ts";
import { listBackups, reportsOnlyLostPacks } from "./repository-steps.ts";
import { finishSlowJobs, runDisturbed, takeSlowJobs } from "./traffic.ts";
import { checkUnrecoverable } from "./unrecoverable.ts";
import { undoOnWeb } from "./web-steps.ts";

type Of<Action> = Extract<OperatorStep, { readonly do: Action }>;
type Command = readonly string[];
type Manner = Omit<Of<"recover">, "do" | "via" | "stream" | "isRepeated">;

/** Each round ends with a backup, which can show a loss that the last one did not. */
const maxRounds = 3;
const maxCommandsPerRound = 10;
/** A restored consumer first looks for overdue messages within 300 ms. */
const redeliveryMs = 400;

const isRecovery = (command: Command): boolean => /^(?:undo|restore|verify|cluster apply)\b/.test(command.join(" "));

async function openAlarms(installation: Installation): Promise<Alarm[]> {
  const { alarms } = await readStatus(installation);
  return alarms.filter(
    (alarm) => isCritical(alarm) && !isAboutLateBackups(alarm) && !installation.ignoredAlarms.has(alarm.id),
  );
}

export async function recover(
  installation: Installation,
  { via, stream, isRepeated, ...manner }: Of<"recover">,
): Promise<void> {
  if (manner.hasSlowWorkers) await takeSlowJobs(installation);
  const isCompared = manner.hasDryRun && installation.isDisturbed && via !== "partial-merge" && via !== "snapshot";
  let checkOutcome = isCompared ? expectRestored(installation, via, await comparePlans(installation)) : undefined;
  if (via === "web" && (await undoOnWeb(installation))) {
    await checkConsumers(installation);
    checkOutcome?.();
    checkOutcome = undefined;
    await installation.startApplication();
    await backUp(installation);
    if (installation.isOver) return;
  }
  let firstCommands = await guideCommands(installation, { via, stream });
  const attempts = new Map<string, number>();
  // While the last backup is damaged, a restore cannot close a loss. The round's backup repairs it.
  const maxAttempts = installation.has("lost-packs") ? 2 : 1;
  for (let round = 0; round < maxRounds; round++) {
    const alarms = (await openAlarms(installation)).filter(({ id }) => (attempts.get(id) ?? 0) < maxAttempts);
    const commands =
      firstCommands.length > 0
        ? firstCommands
        : alarms.flatMap(({ cure }) => printedCommands(cure).filter(isRecovery).slice(0, 1));
    if (firstCommands.length === 0) for (const { id } of alarms) attempts.set(id, (attempts.get(id) ?? 0) + 1);
    // A command's own backup has found the conflict. The history's next backup answers it.
    if (commands.length === 0 && alarms.some(({ kind }) => kind === "site")) return await backUp(installation);
    if (commands.length === 0) break;
    firstCommands = [];
    await follow(installation, commands, manner);
    checkOutcome?.();
    checkOutcome = undefined;
    await installation.startApplication();
    if (isRepeated) await repeatAfterWork(installation, commands);
    await backUp(installation);
    // The operator takes a part first, and comes back for the rest in a later step.
    if (via === "partial-merge" || installation.isOver) return;
  }
  await finishSlowJobs(installation);
  if (attempts.size === 0) return;
  await acceptDestroyedBackups(installation);
  for (const alarm of (await openAlarms(installation)).filter(({ id }) => attempts.has(id))) {
    const key = installation.keyOf(alarm.account, alarm.stream);
    const ledger = installation.ledgers.get(key ?? "");
    const missing = ledger?.missing("lost") ?? [];
    installation.ignoredAlarms.add(alarm.id);
    const text = `after its commands, this alarm is open and ${listIds(missing)} messages are missing: ${alarm.text} => ${alarm.cure}`;
    installation.report([{ invariant: 3, code: missing.length > 0 ? "not-restored" : "alarm-stays", text }], key);
  }
}

/** An operator who is unsure runs a command again. That must not bring back the jobs that were finished meanwhile. */
async function repeatAfterWork(installation: Installation, commands: readonly Command[]): Promise<void> {
  for (const [stream, { spec }] of installation.ledgers)
    for (const pick of spec.consumers.keys())
      await playApplicationStep(installation, { do: "work", stream, pick, count: 500 });
  for (const command of commands) await change(installation, command);
  await checkConsumers(installation);
  await installation.startApplication();
}

/** No command can restore what only lost packs had. Relight then says how to accept that, which must end the alarms. */
async function acceptDestroyedBackups(installation: Installation): Promise<void> {
  const { relight } = installation.parts;
  const releases = installation.advisedReleases.splice(0).filter(([, address = ""]) => {
    const [account, stream = ""] = address.split("/");
    return installation.ledgers.get(installation.keyOf(account, stream) ?? "")?.missing("lost").length === 0;
  });
  // Once the latest backups are intact again, the alarm about older ones has no other cure.
  const advisesAccepting = ({ cure }: { readonly cure: string }): boolean => cure.includes("verify --accept-damage");
  if (releases.length === 0 && !(await openAlarms(installation)).some(advisesAccepting)) return;
  for (const command of releases) await runRelease(installation, command);
  // Only the text of `verify` has this command, and not its JSON.
  await relight.run(["verify", "--accept-damage"]);
  await backUp(installation);
}

/** Returns a check that each stream that an interface has restored has as many more messages as all plans said. */
function expectRestored(installation: Installation, via: string, agreed: ReadonlyMap<string, number>): () => void {
  const before = installation.world;
  return () => {
    for (const [key, expected] of agreed) {
      const { spec, view } = installation.ledgers.get(key) as StreamLedger;
      const added = idsOf(view).length - idsOf(before.get(key)).length;
      if (spec.kind !== "limits" || spec.maxMessages || added === 0 || added === expected) continue;
      // The alarms also restore the backups of a renamed account, which the compared plans do not read.
      if (added > expected && via === "alarms" && installation.has("rename-account")) continue;
      const text = `undo restores ${expected} messages, but the recovery via ${via} restored ${added}`;
      installation.report([{ invariant: 4, code: "interfaces-differ", text }], key);
    }
  };
}

/** What the guide says to type after an accident, without waiting for an alarm. */
async function guideCommands(
  installation: Installation,
  { via, stream }: { readonly via: Of<"recover">["via"]; readonly stream: string | undefined },
): Promise<Command[]> {
  const { relight } = installation.parts;
  if (via === "alarms" || via === "web" || (!installation.isDisturbed && via !== "undo")) return [];
  if (via === "merge") {
    // A domain without backups would get those of the account's other domain.
    const backedUp = [...installation.ledgers].filter(([key]) => installation.lastBackupOf(key));
    const places = relight.places.filter((place) => backedUp.some(([, { spec }]) => spec.place === place));
    return contextFlags(installation, places).map((context) => [
      "restore",
      "latest",
      "--if-exists",
      "merge",
      ...context,
    ]);
  }
  if (via === "snapshot") return await mergesOfFirstLosses(installation);
  if (via === "partial-merge") {
    const damaged = [...installation.ledgers.values()].filter((ledger) =>
      stream ? streamKey(ledger.spec) === stream : ledger.spec.kind === "limits" && ledger.missing("lost").length > 0,
    );
    return damaged.map(({ spec: { name, place } }) => [
      "restore",
      "latest",
      name,
      "--subject",
      `${name}.even.>`,
      "--if-exists",
      "merge",
      "--context",
      relight.contextOf(place),
    ]);
  }
  // By default it waits 15 minutes for a cluster to heal, and a history would end as hung without the reason.
  if (via === "cluster-apply")
    return [
      ["cluster", "apply", "--if-exists", "merge", "--wait", "2m", "--system-context", relight.contextOf("system")],
    ];
  const accidents = await listAccidents(installation);
  return accidents.map(({ account, stream, context }) => ["undo", `${account}/${stream}`, ...context]);
}

/** The operator begins with the oldest loss of each stream, by its snapshot. An undo would begin with the newest. */
async function mergesOfFirstLosses(installation: Installation): Promise<Command[]> {
  const commands: Command[] = [];
  for (const [key, ledger] of installation.ledgers) {
    const address = installation.backups.at(-1)?.addresses.get(key);
    const lost = ledger.missing("lost");
    if (ledger.spec.kind !== "limits" || !address || lost.length === 0) continue;
    const listed = await listBackups(installation, address);
    // The snapshot of another stream lists this one too, but is no backup of it.
    const backups = installation.backups.filter(({ snapshot, world }) => listed.includes(snapshot) && world.has(key));
    const lostIn = (index: number): number[] => idsOf(backups[index]?.world.get(key)).filter((id) => lost.includes(id));
    const backup = backups.find((_, index) => lostIn(index).some((id) => !lostIn(index + 1).includes(id)));
    const context = installation.parts.relight.contextOf(ledger.spec.place);
    if (!backup) continue;
    installation.note("merged-snapshot", key);
    commands.push(["restore", backup.snapshot, address, "--if-exists", "merge", "--context", context]);
  }
  return commands;
}

/** Runs the commands, and then those that an unsuccessful one prints. */
async function follow(installation: Installation, commands: readonly Command[], manner: Manner): Promise<void> {
  const queue = [...new Map(commands.map((command) => [command.join(" "), command])).values()];
  for (let index = 0; index < Math.min(queue.length, maxCommandsPerRound); index++) {
    const ran = await changeUntilDone(installation, queue[index] as Command, manner);
    await undoWithRaisedLimits(installation, ran, manner);
    if (ran.code === 0) continue;
    // The way back to the state before a command, and a copy under another name, are offers and not advice.
    const advice = printedCommands(ran.summary).filter(
      (command) =>
        isRecovery(command) &&
        !command.includes("replace") &&
        !command.includes("--as") &&
        !command.includes("side-by-side"),
    );
    for (const command of advice)
      if (!queue.some((known) => known.join(" ") === command.join(" "))) queue.push(command);
  }
  await checkConsumers(installation);
}

/** Call this when a recovery is complete. */
export async function checkConsumers(installation: Installation): Promise<void> {
  for (const [key, ledger] of installation.ledgers) {
    // The counters of a `last_per_subject` consumer do not show what it leaves out, so only its deliveries can.
    // No counter shows a timer either.
    for (const [pick, { name, policy }] of ledger.spec.consumers.entries()) {
      const { hasPostponed } = ledger.jobsOf(name);
      if (hasPostponed) await sleep(redeliveryMs);
      if (!hasPostponed && (policy !== "last_per_subject" || ledger.skipped(name).length === 0)) continue;
      // With a postponed job, one pull of 1,000 would reach `max_ack_pending`, and the server would not end it.
      for (const count of [500, 500]) await playApplicationStep(installation, { do: "work", stream: key, pick, count });
    }
    const skipped = ledger.judgeSkipped();
    // An agent's backup can see what a restart did to an in-memory consumer before the oracle knows of that backup.
    const isWarned = async (): Promise<boolean> =>
      (await readStatus(installation)).alarms.some(
        ({ kind, account, stream }) => kind === "skipped-messages" && installation.keyOf(account, stream) === key,
      );
    if (skipped.length > 0 && installation.has("dropped-backlog", key) && (await isWarned())) continue;
    installation.report(skipped, key);
  }
}

/** What a summary lists as "Not restored (still in a backup)". */
interface NotRestored {
  readonly account?: string;
  readonly stream: string;
  readonly reason: string;
  readonly open?: boolean;
  readonly wanted?: boolean;
  readonly command?: string | null;
}

const notRestored = ({ summary }: Ran): NotRestored[] =>
  (summary as { loss_report?: { only_in_backup: NotRestored[] } }).loss_report?.only_in_backup ?? [];

/** The streams of a renamed account have no undo, so their command is a merge. */
const leftForUndo = (ran: Ran): NotRestored[] =>
  notRestored(ran).filter(
    ({ command, open }) => command?.startsWith("relight undo ") || (open && command?.includes("--if-exists merge")),
  );

/** An undo deletes no live message to make room. Its summary tells the operator to raise the limit and run it again. */
async function undoWithRaisedLimits(installation: Installation, ran: Ran, manner: Manner): Promise<void> {
  const plannedStreams = (ran.summary as { streams?: { plan?: { target?: { account: string } } }[] }).streams;
  // The merge of a snapshot stands in for a damaged backup, so no undo can finish it. The operator repeats it.
  const isOfSnapshot = ran.args[0] === "restore" && ran.args[1] !== "latest";
  const withoutRoom = (isOfSnapshot ? notRestored(ran) : leftForUndo(ran)).filter(({ reason }) => reason === "limits");
  for (const { account = plannedStreams?.[0]?.plan?.target?.account, stream, command } of withoutRoom) {
    const ledger = installation.ledgers.get(installation.keyOf(account, stream) ?? "");
    if (!ledger) continue;
    await installation.parts.application.removeLimit(ledger.spec);
    await installation.observe();
    await changeUntilDone(installation, isOfSnapshot ? ran.args : (printedCommands(command)[0] as Command), manner);
  }
}

/** An undo takes back one loss, and tells the operator to run it again. Each run must leave fewer losses open. */
async function changeUntilDone(installation: Installation, command: Command, manner: Manner): Promise<Ran> {
  for (let openBefore = Number.POSITIVE_INFINITY; ;) {
    const ran = await changeDespiteWorkers(installation, command, manner);
    // A failed read shows one pack. The verification lists the others, and the operator then accepts them too.
    if (command.includes("--accept-damage") && ran.code === 13) return await change(installation, command, manner);
    const openCount = leftForUndo(ran).filter(({ open, reason }) => open && reason !== "limits").length;
    const isToRepeat = command[0] === "restore" && JSON.stringify(ran.summary).includes("Repeat the merge");
    // A command that leaves another loss open has done its own part, and exits with code 3.
    const hasSucceeded = ran.code === 0 || (ran.code === 3 && notRestored(ran).some(({ wanted }) => wanted));
    if (isToRepeat && hasSucceeded) return await change(installation, command, manner);
    if (command[0] !== "undo" || !hasSucceeded || openCount === 0 || openCount >= openBefore) return ran;
    openBefore = openCount;
  }
}

/** Follows the refusal's hint: waits for the slow workers, and overrides it for stuck ones, which never acknowledge. */
async function changeDespiteWorkers(installation: Installation, command: Command, manner: Manner): Promise<Ran> {
  const hadSlowJobs = installation.slowJobs.length > 0;
  const ran = await change(installation, command, manner);
  await finishSlowJobs(installation);
  if (!isRefusedForWorkers(ran.summary) || command.includes("--no-append")) return ran;
  if (hadSlowJobs) return await changeDespiteWorkers(installation, command, manner);
  return command[0] === "cluster" ? ran : await change(installation, [...command, "--no-append"], manner);
}

/** Runs a command that may change streams, and compares its effect with its plan. */
export async function change(
  installation: Installation,
  command: Command,
  { hasDryRun, ...disturbances }: Manner = {},
): Promise<Ran> {
  const { relight } = installation.parts;
  const words = command.filter((word) => word !== "--dry-run" && word !== "--yes");
  const isVerification = words[0] === "verify";
  const read = (ran: Ran): Map<string, Announcement> => announcementsOf(ran, installation);
  const preview =
    hasDryRun && !isVerification && words[0] !== "cluster" ? await relight.run([...words, "--dry-run"]) : undefined;
  if (preview) await installation.observeCommand();
  const ran = await runDisturbed(installation, isVerification ? words : [...words, "--yes"], disturbances);
  installation.note("recovery");
  // The snapshots before and after a restore do not count for retention.
  if (!installation.parts.agent) await installation.registerRuns([]);
  if (JSON.stringify(ran.summary).includes('"maxPayload"')) installation.note("too-large-for-link");
  noteKnownRefusals(installation, ran);
  if (reportsOnlyLostPacks(installation, ran))
    installation.advisedReleases.push(...printedCommands(ran.summary).filter(([verb]) => verb === "release"));
  const announcements = read(ran);
  // The operator decides by the plan, so its bounds on duplicates must hold, and not only those of the result.
  for (const [key, { maxRepeats }] of preview ? read(preview) : []) {
    const result = announcements.get(key);
    if (result) announcements.set(key, { ...result, maxRepeats: new Map([...result.maxRepeats, ...maxRepeats]) });
  }
  await installation.observeCommand(announcements);
  checkUnrecoverable(installation, ran, announcements.keys());
  for (const key of announcements.keys()) checkRemovedMessages(installation, ran, key);
  if (ran.code === 2 || ran.summary.error?.code === "INTERNAL")
    installation.report([{ invariant: 3, code: "command-unusable", text: ran.brief }]);
  const { left = [] } = ran.summary as { left?: { step: string | null; text: string }[] };
  for (const { text } of left.filter(({ step }) => step?.startsWith("wait:")))
    installation.report([{ invariant: 3, code: "command-unusable", text: `${ran.brief} was still waiting: ${text}` }]);
  // A dry run does not read every pack, and messages may expire after it.
  // Nor can it know whether workers will finish their jobs in time.
  const isPredictable =
    !installation.has("lost-packs") &&
    !installation.parts.setup.streams.some(expiresQuickly) &&
    !isRefusedForWorkers(ran.summary);
  if (preview && isPredictable && (preview.code === 1) !== (ran.code === 1))
    installation.report([{ invariant: 4, code: "dry-run-differs", text: `${preview.brief}, but ${ran.brief}` }]);
  if (!preview || ran.code !== 0) return ran;
  for (const [key, { returning }] of read(ran)) {
    const predicted = read(preview).get(key)?.returning;
    const spec = installation.ledgers.get(key)?.spec;
    if (predicted !== returning && spec?.kind === "limits" && !expiresQuickly(spec))
      installation.report(
        [
          {
            invariant: 4,
            code: "dry-run-differs",
            text: `the dry run restores ${predicted} messages, and the run ${returning}`,
          },
        ],
        key,
      );
  }
  return ran;
}

/**
 * Messages that were removed since the last backup need no alarm once they are restored. Until then, no full recovery
 * of a purged queue may succeed.
 */
function checkRemovedMessages(installation: Installation, ran: Ran, key: string): void {
  const [expected, ledger] = [installation.expectedReports.get(key), installation.ledgers.get(key)];
  if (!expected || !ledger || expected.consumer) return;
  const excused = new Set([...idsOf(ledger.view), ...(expected.unsaved ?? [])]);
  const lacking = expected.ids.filter((id) => !excused.has(id));
  if (lacking.length === 0) return void installation.expectedReports.delete(key);
  const wantsAll = (ran.args[0] === "undo" || ran.args[1] === "latest") && !ran.args.includes("--subject");
  const isPurge = isQueue(ledger.spec) && lacking.length * 2 > idsOf(installation.lastBackupOf(key)).length;
  if (ran.code !== 0 || !wantsAll || !isPurge) return;
  const text = `${ran.brief}, but the purged ${listIds(lacking)} are still missing`;
  installation.report([{ invariant: 2, code: "missing-silently", text }], key);
}

function noteKnownRefusals(installation: Installation, { summary }: Ran): void {
  const { streams = [] } = summary as { streams?: { stream: string; error?: { message: string } }[] };
  for (const [key, { spec }] of installation.ledgers) {
    const message = streams.find(({ stream }) => stream === spec.name)?.error?.message ?? "";
    const origin = streamKey({ place: spec.place, name: spec.origin ?? "" });
    const isCorrupt = (text = ""): boolean => text.includes(`"${spec.name}" is corrupt: its message count exceeds`);
    const isAhead = message.includes("would corrupt the mirror");
    const wasReset = installation.violations.some(({ code, text }) => code === "mirror-reset" && text.startsWith(key));
    if (isCorrupt(message) || isCorrupt(summary.error?.message) || (isAhead && wasReset))
      installation.note("corrupt-mirror", key);
    if (isAhead && installation.has("revert", origin)) installation.note("mirror-of-reverted-origin", key);
    if (message.includes("a replicated mirror can crash")) installation.note("mirror-in-mixed-cluster", key);
    const isMisaligned = message.includes("renumbered on its own");
    if (spec.kind === "mirror" && isMisaligned && installation.countResets(origin) > 1)
      installation.note("mirror-of-twice-reset-origin", key);
    const originSpec = installation.ledgers.get(origin)?.spec;
    const mayHaveTurnedOver =
      originSpec && (originSpec.maxMessages || expiresQuickly(originSpec) || installation.has("purge", origin));
    if (spec.kind === "mirror" && isMisaligned && mayHaveTurnedOver && installation.has("rollback"))
      installation.note("mirror-of-turned-over-origin", key);
    const wasRepublished = installation.has("merged-snapshot", key) || installation.has("restored", key);
    if (message.includes("changed their timestamps") && spec.isInMemory && wasRepublished)
      installation.note("republished-out-of-order", key);
    if (message.includes("renumber messages in the middle") && installation.countResets(key) > 1)
      installation.note("renumbers-the-middle", key);
    const isRenamedAndReset = installation.has("rename-account") && installation.countResets(key) > 1;
    if (isMisaligned && (isRenamedAndReset || installation.has("merged-snapshot", key)))
      installation.note("older-loss-undone-first", key);
  }
}

async function runRelease(installation: Installation, command: Command): Promise<Ran> {
  // A release writes the last snapshot again, and that one can take its place.
  installation.retention.restated.add((await installation.snapshotIds()).at(-1) ?? "");
  const ran = await installation.parts.relight.run(command);
  installation.note("release");
  await installation.registerRuns();
  await installation.observeCommand();
  return ran;
}

export async function release(installation: Installation): Promise<void> {
  const releaseOf = (cure: string) => printedCommands(cure).find(([verb]) => verb === "release");
  const before = await openAlarms(installation);
  const alarm = before.find(({ cure }) => releaseOf(cure));
  const command = alarm && releaseOf(alarm.cure);
  if (!alarm || !command) return;
  const ran = await runRelease(installation, command);
  const after = await openAlarms(installation);
  // The command of an incident releases all of its streams.
  for (const { account, stream } of before.filter(({ cure }) => `${releaseOf(cure)}` === `${command}`))
    if (ran.code === 0) installation.ledgers.get(installation.keyOf(account, stream) ?? "")?.released();
  if (after.some(({ id }) => id === alarm.id) && !ran.summary.error?.hint)
    installation.report([
      { invariant: 3, code: "alarm-stays", text: `${ran.brief} left this alarm open: ${alarm.text}` },
    ]);
}

export async function revert(installation: Installation, { stream: key, pick }: Of<"revert">): Promise<void> {
  const { relight } = installation.parts;
  const ledger = installation.ledgers.get(key);
  const address = installation.backups.at(-1)?.addresses.get(key);
  if (!ledger || !address || expiresQuickly(ledger.spec) || installation.has("lost-packs")) return;
  const listed = await listBackups(installation, address);
  const candidates = installation.backups.filter(({ snapshot, world }) => world.has(key) && listed.includes(snapshot));
  const backup = candidates[pick % candidates.length];
  if (!backup) return;
  const wasDisturbed = installation.isDisturbed;
  installation.isDisturbed = true;
  installation.note("accident");
  installation.note("revert", key);
  const isUndo = isBucket(ledger.spec) && ledger.view !== undefined && relight.offsetMs === 0;
  const words = isUndo
    ? ["undo", address, "--at", backup.time]
    : ["restore", backup.snapshot, address, "--if-exists", "replace"];
  // The undo ends with a backup, which may report an earlier accident, but not the undo's own deletions.
  const mustStayQuiet = isUndo && !wasDisturbed;
  const ran = await change(installation, [...words, "--context", relight.contextOf(ledger.spec.place)]);
  for (const alarm of mustStayQuiet ? await openAlarms(installation) : [])
    if (alarm.kind === "history") reportFalseAlarm(installation, alarm);
  ledger.excuse();
  ledger.judgeSkipped();
  const sorted = (ids: readonly number[]): number[] => ids.toSorted((a, b) => a - b);
  const [expected, actual] = [sorted(idsOf(backup.world.get(key))), sorted(idsOf(ledger.view))];
  if (ran.code === 0 && expected.join() !== actual.join())
    installation.report(
      [
        {
          invariant: 5,
          code: "reverted-differently",
          text: `${ran.brief} left ${listIds(actual)} instead of ${listIds(expected)}`,
        },
      ],
      key,
    );
  await installation.startApplication();
}
