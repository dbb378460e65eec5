import { rename, rm } from "node:fs/promises";
import { basename } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { attemptBackups, backUp } from "./backup-steps.ts";
import { expectReport } from "./finding-steps.ts";
import {
  type Accident,
  type ApplicationStep,
  type ConsumerSpec,
  isQueue,
  type RoutineStep,
  type StreamSpec,
  shortMaxAgeSeconds,
  streamKey,
  type World,
} from "./history.ts";
import type { Installation } from "./installation.ts";
import { outlastRpo, staggerBackups } from "./long-outage.ts";
import { idsOf, type StreamLedger } from "./oracle/stream-ledger.ts";

/** The ledger of a stream that exists. */
function liveLedger({ ledgers }: Installation, key: string): StreamLedger | undefined {
  const ledger = ledgers.get(key);
  return ledger?.view && ledger;
}

/**
 * Finished jobs that have reused the sequences of a rollback remove its evidence. In a cluster, a lost disk rolls a queue
 * with one replica back to sequence 0.
 */
export function noteFinishedJobs(installation: Installation, ledger: StreamLedger): void {
  const hasLostOnlyReplica =
    installation.parts.setup.topology === "cluster" && !ledger.spec.isReplicated && installation.has("lose-disk");
  const isRolledBack = installation.has("rollback") || installation.has("disk-returns") || hasLostOnlyReplica;
  if (isQueue(ledger.spec) && isRolledBack && ledger.missing("lost").length > 0)
    installation.note("finished-after-rollback", streamKey(ledger.spec));
}

export async function playApplicationStep(installation: Installation, step: ApplicationStep): Promise<void> {
  const { application } = installation.parts;
  if (step.do === "start-application") return await installation.startApplication();
  const ledger = liveLedger(installation, step.stream);
  if (!ledger) return;
  const { spec } = ledger;
  if (step.do === "publish")
    ledger.published(await application[step.hasGaps ? "publishWithGaps" : "publish"](spec, step.count));
  if (step.do === "publish" && step.hasGaps) installation.note("gaps", step.stream);
  if (step.do === "list-subjects") await application.request(spec, "INFO", { subjects_filter: ">" });
  if (step.do === "work") {
    const consumer = spec.consumers[step.pick % spec.consumers.length]?.name;
    if (consumer && ledger.view?.consumers[consumer]) {
      const { received, finished, postponed } = await application.work(spec, consumer, step);
      ledger.acknowledged(consumer, finished);
      ledger.jobsOf(consumer).received(received);
      ledger.jobsOf(consumer).postponed(postponed);
      if (postponed.length > 0) installation.note("postponed", step.stream);
      installation.report(ledger.judgeEarlyJobs(), step.stream);
    }
  }
  if (step.do === "work") noteFinishedJobs(installation, ledger);
  if (step.do === "tidy-bucket") await tidyBucket(installation, ledger);
  if (step.do === "tenant-leaves") {
    await application.request(spec, "DELETE");
    installation.note("tenant-left", step.stream);
    const last = installation.backups.findLast(({ world }) => world.has(step.stream));
    const isOfThisLifetime = last?.world.get(step.stream)?.created === ledger.view?.created;
    // An agent may have made a later backup. After an accident or a restart, the deletion may not be the first.
    const isCertain = !installation.parts.agent && !installation.has("accident") && !spec.isInMemory;
    if (last && isOfThisLifetime && isCertain) installation.retention.addDeletion(step.stream, last.snapshot);
    // Without evidence that the deletion was no lost disk, it is reported.
    if (!installation.parts.agent?.hearsPurges) installation.isDisturbed = true;
  }
  // A queue removes acknowledged messages a moment after it has answered.
  if (step.do === "work" && isQueue(spec)) await sleep(spec.isReplicated ? 200 : 30);
  await installation.observe(undefined, { hasOnlyTraffic: step.do !== "tenant-leaves" && step.do !== "tidy-bucket" });
}

async function tidyBucket(installation: Installation, { spec, view }: StreamLedger): Promise<void> {
  const { application } = installation.parts;
  const key = streamKey(spec);
  const backedUp = installation.backups.findLast(({ world }) => world.has(key))?.world.get(key);
  // Two keys between two backups would exceed the threshold.
  if ((view?.messageCount ?? 0) < (backedUp?.messageCount ?? 0)) return;
  const [first, ...others] = view?.messages ?? [];
  // In a smaller bucket, one key is a tenth of the stream, which a backup reports.
  if (!first || others.length < 10) return;
  await application.deleteKeys(spec, [first.subject]);
  await application.request(spec, "PURGE", { filter: first.subject });
}

/**
 * After a restart, the application or the cluster recreates an in-memory consumer by its deliver policy, which can skip its
 * backlog. For a replica that shows only once it leads, and Relight sees it only at the next backup.
 */
function noteDroppedBacklogs(installation: Installation, before: World): void {
  for (const [key, { spec, view }] of installation.ledgers) {
    const dropsBacklog = ({ name, policy }: ConsumerSpec): boolean => {
      const [earlier, now] = [before.get(key)?.consumers[name]?.backlog, view?.consumers[name]?.backlog];
      return /^(?:new|last)/.test(policy) && earlier !== undefined && (!now || earlier.some((id) => !now.includes(id)));
    };
    if (!spec.consumers.some((consumer) => consumer.isInMemory && dropsBacklog(consumer))) continue;
    installation.isDisturbed = true;
    installation.note("dropped-backlog", key);
  }
}

/** Reads the servers after some of them have restarted, which empties memory streams without an accident. */
async function afterRestart(
  installation: Installation,
  isLost: (spec: StreamSpec) => boolean = () => false,
): Promise<void> {
  const before = installation.world;
  if (installation.parts.agent) installation.parts.agent.mayBeDisconnected = true;
  await installation.parts.application.reconnect();
  await installation.observe((spec) => !spec.isInMemory && isLost(spec));
  noteDroppedBacklogs(installation, before);
  for (const [key, ledger] of installation.ledgers) {
    const { spec, view } = ledger;
    if (!spec.isInMemory) continue;
    const isEmptied = before.has(key) && idsOf(view).length < Math.max(1, idsOf(before.get(key)).length);
    // The restart would also have removed a stream that was already deleted.
    if (isEmptied || installation.parts.servers.hasRestartedOnlyHost(spec.place)) ledger.excuseUnreported();
    if (!isEmptied) continue;
    installation.note("memory-restart", key);
    // Through a hub, Relight cannot see that a leaf node has restarted.
    if (spec.place === "LEAF") installation.isDisturbed = true;
  }
}

export async function playRoutineStep(installation: Installation, step: RoutineStep): Promise<void> {
  const { servers, relight, agent, application, setup } = installation.parts;
  switch (step.do) {
    case "restart":
      await servers.whileDown(step.pick, async () => {});
      return await afterRestart(installation);
    case "upgrade":
      await servers.upgrade(step.pick);
      return await afterRestart(installation);
    case "lower-max-payload": {
      const ledger = installation.ledgers.get(step.stream);
      if (ledger?.view) ledger.published(await application.publish({ ...ledger.spec, payloadBytes: 1_000_000 }, 4));
      await installation.observe();
      await servers.lowerMaxPayload();
      return await afterRestart(installation);
    }
    case "copy-disks":
      await servers.copyDisks();
      return await afterRestart(installation);
    case "elect":
      return await keepingPositions(installation, async () => {
        const before = installation.world;
        for (const spec of setup.streams) if (spec.isReplicated) await application.stepDown(spec);
        await installation.observe();
        noteDroppedBacklogs(installation, before);
      });
    case "outage":
      return await playOutage(installation, step);
    case "stop-agent":
      installation.note("pause");
      return await agent?.stop();
    case "edit-policy":
      await agent?.stop();
      await relight.configure(step.policy, installation.policy);
      installation.policy = step.policy;
      installation.note("policy-edit");
      return await agent?.start();
    case "skip-days":
      await agent?.stop();
      installation.note("pause");
      return relight.skipDays(step.days);
    case "expire":
      await sleep(shortMaxAgeSeconds * 1_000 + 300);
      return await installation.observe();
  }
}

async function playOutage(installation: Installation, step: RoutineStep & { do: "outage" }): Promise<void> {
  const { of, attempts, isLong } = step;
  const { servers, relight } = installation.parts;
  installation.note("pause");
  await installation.registerRuns();
  if (of === "store") {
    await rename(relight.repository, `${relight.repository}-away`);
    await attemptBackups(installation, attempts);
    await rename(`${relight.repository}-away`, relight.repository);
    return await installation.observeCommand();
  }
  if (isLong && attempts >= 3) await staggerBackups(installation);
  await servers.whileDown("all", async () => {
    await attemptBackups(installation, attempts);
    if (isLong) await outlastRpo(installation, attempts);
    await installation.registerRuns([]);
  });
  await afterRestart(installation);
}

/** An election or the loss of one replica must not move a replicated consumer, however it was created. */
async function keepingPositions(installation: Installation, event: () => Promise<void>): Promise<void> {
  const before = installation.world;
  await event();
  for (const [key, { spec, view }] of installation.ledgers) {
    if (!spec.isReplicated || spec.isInMemory || spec.maxAgeSeconds) continue;
    for (const { name } of spec.consumers.filter(({ isInMemory }) => !isInMemory)) {
      const [earlier, now] = [before.get(key)?.consumers[name]?.backlog, view?.consumers[name]?.backlog];
      if (earlier && now && earlier.join() !== now.join() && installation.has("restored", key))
        installation.report(
          [
            {
              invariant: 1,
              code: "position-not-durable",
              text: `${name} had ${earlier.length} messages waiting, and now has ${now.length}`,
            },
          ],
          key,
        );
    }
  }
}

export async function playAccident(installation: Installation, step: Accident): Promise<void> {
  const { servers, setup } = installation.parts;
  if ("stream" in step && !liveLedger(installation, step.stream)) return;
  installation.note("accident");
  if (step.do === "purge" && installation.has("purge", step.stream)) installation.note("second-purge", step.stream);
  installation.note(step.do, "stream" in step ? step.stream : "");
  // These three look like the application's own doing, and must page nobody.
  installation.isDisturbed ||= !["flood", "overwrite-keys", "lower-limit"].includes(step.do);
  // A slow backup never sees the lowered limit, so it rightly reports a loss.
  installation.isDisturbed ||= step.do === "lower-limit" && installation.endSlowBackup !== undefined;
  switch (step.do) {
    case "lose-disk": {
      const loseDisks = async (): Promise<void> => {
        await servers.loseDisks(step.isTotal ? "all" : step.pick);
        await afterRestart(installation, () => true);
      };
      return await (setup.topology === "cluster" && !step.isTotal
        ? keepingPositions(installation, loseDisks)
        : loseDisks());
    }
    case "rollback":
    case "disk-returns":
      return await returnDisks(installation, step.do === "rollback" ? "copy" : "lost");
    case "rename-account":
      await servers.renameAccount();
      for (const ledger of installation.ledgers.values()) ledger.accountRenamed();
      return await afterRestart(installation, () => true);
    case "lower-limit":
      expectReport(
        installation,
        liveLedger(installation, step.stream) as StreamLedger,
        idsOf(installation.world.get(step.stream)).slice(0, -2),
      );
      await installation.parts.application.lowerLimit(liveLedger(installation, step.stream)?.spec as StreamSpec);
      await installation.observe();
      installation.ledgers.get(step.stream)?.excuse();
      await backUp(installation);
      return await installation.startApplication();
    case "lose-packs":
      return await losePacks(installation);
    default:
      return await strikeStream(installation, step, liveLedger(installation, step.stream) as StreamLedger);
  }
}

async function returnDisks(installation: Installation, which: "copy" | "lost"): Promise<void> {
  const before = installation.world;
  await installation.parts.servers.returnDisks(which);
  await afterRestart(installation, () => true);
  for (const [key, ledger] of installation.ledgers) {
    const { spec, view } = ledger;
    const earlier = before.get(key);
    // A later state of the same queue looks like a purge, which only the counters of its consumers can show.
    const isLater = view && view.created === earlier?.created && view.lastSequence >= earlier.lastSequence;
    const maySkip = spec.consumers.length > 0 && spec.consumers.every(({ policy }) => policy === "last_per_subject");
    if (isQueue(spec) && isLater && maySkip) ledger.excuseUnreported();
  }
}

async function strikeStream(
  installation: Installation,
  step: Accident & { stream: string },
  ledger: StreamLedger,
): Promise<void> {
  const { application, agent } = installation.parts;
  const { spec } = ledger;
  // After a crash, 2.10 and 2.11 replay the purge of a stream that never had a message as a purge of everything.
  if (step.do === "purge" && spec.isReplicated && ledger.view?.lastSequence === 0) return;
  if (step.do === "purge" && isQueue(spec)) expectReport(installation, ledger, idsOf(ledger.view));
  if (step.do === "flood") ledger.published(await application.publish(spec, spec.maxMessages ?? 0));
  else if (step.do === "overwrite-keys") ledger.published(await application.overwriteKeys(spec));
  else if (step.do === "delete-keys" && spec.kind === "objects")
    await application.deleteObjects(spec, ledger.view?.messages ?? []);
  else if (step.do === "delete-keys")
    await application.deleteKeys(spec, ledger.view?.messages.map(({ subject }) => subject) ?? []);
  else if (step.do === "purge") await application.request(spec, "PURGE", step.keep ? { keep: step.keep } : undefined);
  else await application.request(spec, "DELETE");
  // Only an audit event tells the purge of delivered jobs from their workers' progress.
  // With a leaf node, purge detection is off, although a new agent says so only after a moment.
  const hearsPurges = agent?.hearsPurges && installation.parts.setup.topology !== "leaf";
  const isUndetectable = step.do === "purge" && isQueue(spec) && !hearsPurges;
  const isExpected = step.do === "delete" && spec.isTenant;
  const isLoss = ["purge", "delete", "delete-keys"].includes(step.do) && !isUndetectable && !isExpected;
  await installation.observe((other) => isLoss && streamKey(other) === step.stream);
}

async function losePacks(installation: Installation): Promise<void> {
  const { backups, ledgers } = installation;
  const last = backups.at(-1);
  if (!last || last.newPacks.length === 0) return;
  installation.note("lost-packs");
  for (const path of last.newPacks) await rm(path, { force: true });
  installation.lostPacks.push(...last.newPacks.map((path) => basename(path)));
  const intact = backups.filter(
    ({ newPacks }) => !newPacks.some((path) => installation.lostPacks.includes(basename(path))),
  );
  for (const [key, ledger] of ledgers) {
    const inEarlierBackups = new Set(intact.flatMap(({ world }) => idsOf(world.get(key))));
    const previous = backups.slice(0, -1).findLast(({ world }) => world.has(key));
    ledger.unbacked((id) => !inEarlierBackups.has(id), previous?.world.get(key));
    const isDamaged = idsOf(last.world.get(key)).some((id) => !inEarlierBackups.has(id));
    // An agent repairs the backup at a time of its own. An earlier accident may have hit the previous one.
    const isCertain = !installation.parts.agent && installation.lostPacks.length === last.newPacks.length;
    if (previous && isDamaged && isCertain) installation.retention.keepUntilNextRun(key, previous.snapshot);
  }
}
