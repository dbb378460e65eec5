// Events that are too small for a loss, and the warnings that they must raise.
import { backUp, readStatus } from "./backup-steps.ts";
import { playApplicationStep } from "./event-steps.ts";
import {
  type ConsumerSpec,
  expiresQuickly,
  type FindingStep,
  isQueue,
  keepsEveryMessage,
  streamKey,
} from "./history.ts";
import type { Installation } from "./installation.ts";
import { change, checkConsumers } from "./operator-steps.ts";
import { isCritical, isFindingWarning } from "./oracle/alarms.ts";
import { idsOf, listIds, type StreamLedger } from "./oracle/stream-ledger.ts";
import { printedCommands } from "./read-output.ts";

export async function playFindingStep(installation: Installation, step: FindingStep): Promise<void> {
  if (step.do === "follow-warnings") return await followWarnings(installation);
  const ledger = installation.ledgers.get(step.stream);
  if (!ledger?.view) return;
  // The warning about an expired backlog is exact only if nothing else removes messages or changes the consumer.
  ledger.backlogs.observe(ledger.view, ledger.view, true);
  // The message may have expired since the last read.
  if ((step.do === "trim" || step.do === "remove-one") && expiresQuickly(ledger.spec)) return;
  if (step.do === "trim") return await trim(installation, ledger, step.isPrefix);
  if (step.do === "remove-one") return await removeOne(installation, ledger, step.pick);
  const consumer = ledger.spec.consumers[step.pick % ledger.spec.consumers.length];
  if (!consumer || !ledger.view.consumers[consumer.name]) return;
  installation.note("accident");
  installation.note(step.do, step.stream);
  if (step.do === "recreate-consumer") await recreateConsumer(installation, ledger, consumer);
  else await narrowFilter(installation, ledger, consumer);
}

/** How many more of the last backup's messages can go before a tenth of them is missing, which is a loss. */
function allowance(installation: Installation, { spec, view }: StreamLedger): number {
  const backedUp = idsOf(installation.lastBackupOf(streamKey(spec)));
  const present = new Set(idsOf(view));
  return Math.ceil(backedUp.length / 10) - 1 - backedUp.filter((id) => !present.has(id)).length;
}

/** The application removes the oldest messages, or every second one, once all consumers have finished them. */
async function trim(installation: Installation, ledger: StreamLedger, isPrefix: boolean): Promise<void> {
  const { spec, view } = ledger;
  const consumers = Object.values(view?.consumers ?? {});
  const needed = new Set(consumers.flatMap(({ backlog, inFlight }) => [...backlog, ...inFlight]));
  const messages = view?.messages ?? [];
  const firstNeeded = messages.findIndex(({ id }) => needed.has(id));
  const finished = firstNeeded === -1 ? messages : messages.slice(0, firstNeeded);
  const count = installation.isCalm ? Math.max(0, allowance(installation, ledger)) : 0;
  const removed = finished.filter((_, index) => isPrefix || index % 2 === 1).slice(0, count);
  if (removed.length === 0) return;
  const { application } = installation.parts;
  if (isPrefix) await application.request(spec, "PURGE", { seq: (removed.at(-1)?.sequence ?? 0) + 1 });
  else for (const { sequence } of removed) await application.deleteMessage(spec, sequence);
  installation.note("trim", streamKey(spec));
  await installation.observe();
}

async function removeOne(installation: Installation, ledger: StreamLedger, pick: number): Promise<void> {
  const { spec, view } = ledger;
  const message = view?.messages.at(-1 - (pick % view.messages.length));
  if (!message) return;
  installation.note("accident");
  installation.note("remove-one", streamKey(spec));
  // A follower's states are smaller than a backup.
  installation.isDisturbed ||= !installation.isCalm || allowance(installation, ledger) < 1 || spec.isFollowed === true;
  expectReport(installation, ledger, [message.id]);
  await installation.parts.application.deleteMessage(spec, message.sequence);
  await installation.observe();
}

/** Whether the counters of a consumer show each message that it passes without receiving it. */
function countsExactly(installation: Installation, { spec, view }: StreamLedger, consumer: ConsumerSpec): boolean {
  const [then, now] = [installation.lastBackupOf(streamKey(spec)), view].map((one) => one?.consumers[consumer.name]);
  const hasNoRedeliveries = then?.inFlight.length === 0 && now?.inFlight.length === 0;
  // No backup has the subjects of the jobs that come and go between two backups.
  if (consumer.isFiltered && isQueue(spec)) return false;
  return hasNoRedeliveries && consumer.policy !== "last_per_subject" && !consumer.isInMemory;
}

/** Call this before messages are removed. The next backup must report them if somebody needs them. */
export function expectReport(installation: Installation, ledger: StreamLedger, removed: readonly number[]): void {
  const { spec, view } = ledger;
  const key = streamKey(spec);
  const backedUp = idsOf(installation.lastBackupOf(key));
  const isWaiting = (id: number) => (consumer: ConsumerSpec) =>
    countsExactly(installation, ledger, consumer) && view?.consumers[consumer.name]?.backlog.includes(id);
  const isNeeded = (id: number): boolean =>
    spec.consumers.some(isWaiting(id)) || (spec.consumers.length === 0 && !isQueue(spec));
  // Only a backup has the subjects that a filter needs.
  const isKnown = (id: number): boolean =>
    backedUp.includes(id) || spec.consumers.every(({ isFiltered }) => !isFiltered);
  const ids = removed.filter((id) => isKnown(id) && isNeeded(id));
  // A limit may have removed them anyway.
  if (installation.isCalm && ids.length > 0 && keepsEveryMessage(spec))
    installation.expectedReports.set(key, { ids, unsaved: ids.filter((id) => !backedUp.includes(id)) });
}

async function recreateConsumer(installation: Installation, ledger: StreamLedger, consumer: ConsumerSpec) {
  const { spec } = ledger;
  const isExact = installation.isCalm && countsExactly(installation, ledger, consumer) && keepsEveryMessage(spec);
  const waiting = ledger.view?.consumers[consumer.name]?.backlog ?? [];
  await installation.parts.application.deleteConsumer(spec, consumer.name);
  await installation.observe();
  await installation.startApplication();
  ledger.recreated(consumer.name);
  expectSkipped(installation, ledger, consumer, isExact ? waiting : []);
}

/** A deploy narrows the filter, a backup sees that, and the next start of the application widens it again. */
async function narrowFilter(installation: Installation, ledger: StreamLedger, consumer: ConsumerSpec): Promise<void> {
  const { spec } = ledger;
  const stream = streamKey(spec);
  if (consumer.isFiltered) return;
  const isExact = installation.isCalm && countsExactly(installation, ledger, consumer) && keepsEveryMessage(spec);
  await playApplicationStep(installation, { do: "publish", stream, count: 10 });
  const waiting = ledger.view?.consumers[consumer.name]?.backlog ?? [];
  await installation.parts.application.declare([{ ...spec, consumers: [{ ...consumer, isFiltered: true }] }]);
  await installation.observe();
  await playApplicationStep(installation, { do: "work", stream, pick: spec.consumers.indexOf(consumer), count: 500 });
  await backUp(installation);
  await installation.startApplication();
  const odd = ledger.view?.messages.filter(({ subject }) => subject.includes(".odd.")).map(({ id }) => id) ?? [];
  expectSkipped(installation, ledger, consumer, isExact ? waiting.filter((id) => odd.includes(id)) : []);
}

function expectSkipped(
  installation: Installation,
  ledger: StreamLedger,
  { name }: ConsumerSpec,
  waited: readonly number[],
) {
  const backlog = ledger.view?.consumers[name]?.backlog ?? [];
  const ids = waited.filter((id) => !backlog.includes(id));
  if (ids.length > 0) installation.expectedReports.set(streamKey(ledger.spec), { ids, consumer: name });
}

/** Runs the command of each warning about removed or skipped messages. It must bring them back, and end the warning. */
async function followWarnings(installation: Installation): Promise<void> {
  const { alarms } = await readStatus(installation);
  // The operator turns to a warning once nothing worse is open.
  if (!installation.isCalm || alarms.some(isCritical) || installation.has("lost-packs")) return;
  for (const warning of alarms.filter(isFindingWarning)) {
    const key = installation.keyOf(warning.account, warning.stream) ?? "";
    const ledger = installation.ledgers.get(key);
    if (!ledger?.view || !keepsEveryMessage(ledger.spec)) continue;
    const [command = []] = printedCommands(warning.cure);
    const isOpen = async () => (await readStatus(installation)).alarms.some(({ id }) => id === warning.id);
    // Without a backup of the messages, the command is a release.
    if (command[0] === "release") continue;
    let ran = await change(installation, command);
    // Each lowering of a limit has its own undo.
    for (let run = 0; run < 3 && ran.code === 0 && (await isOpen()); run++) ran = await change(installation, command);
    if (await isOpen())
      installation.report([{ invariant: 3, code: "alarm-stays", text: `${ran.brief} left: ${warning.text}` }], key);
    const expected = installation.confirmedReports.get(key);
    const isOfWarning = expected && warning.id.endsWith(expected.consumer ?? warning.stream ?? "");
    const consumer = ledger.view.consumers[expected?.consumer ?? ""];
    const reachable = consumer ? [...consumer.backlog, ...consumer.inFlight] : idsOf(ledger.view);
    const lacking =
      isOfWarning && !installation.has("forgotten")
        ? expected.ids.filter((id) => ![...reachable, ...(expected.unsaved ?? [])].includes(id))
        : [];
    if (lacking.length > 0)
      installation.report(
        [{ invariant: 3, code: "not-restored", text: `${ran.brief} left out ${listIds(lacking)}` }],
        key,
      );
  }
  await checkConsumers(installation);
  await installation.startApplication();
}
