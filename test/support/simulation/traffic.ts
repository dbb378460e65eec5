import { setTimeout as sleep } from "node:timers/promises";
import { withElection } from "./election.ts";
import { noteFinishedJobs, playApplicationStep } from "./event-steps.ts";
import { type Election, keepsEveryMessage, streamKey, type Traffic } from "./history.ts";
import type { Installation } from "./installation.ts";
import type { StreamLedger } from "./oracle/stream-ledger.ts";
import type { Ran } from "./relight.ts";

const plainPauseMs = 5;
/** Workers are slower than publishers, so that a swap meets a backlog. */
const jobMs = 15;

/**
 * Repeats `turn` until the command has ended. A race can last only one round trip, so it starts without pauses. It backs off
 * during a slow command, which keeps the streams small enough to read after every step.
 */
export async function during<Result>(command: Promise<Result>, turn: () => Promise<unknown>): Promise<Result> {
  let isRunning = true;
  const ended = Promise.allSettled([command]).then(() => {
    isRunning = false;
  });
  try {
    for (let turns = 0; isRunning; turns++) {
      await turn();
      if (turns > 100) await sleep(turns / 25);
    }
  } finally {
    await ended;
  }
  return await command;
}

/** Runs a command of a recovery, with the traffic and the election of its step. */
export function runDisturbed(
  installation: Installation,
  args: readonly string[],
  { election, ...traffic }: Traffic & { readonly election?: Election },
): Promise<Ran> {
  const run = (): Promise<Ran> => withTraffic(installation, traffic, installation.parts.relight.run(args));
  return election ? withElection(installation, election, run) : run();
}

const damagedStreams = ({ ledgers }: Installation): StreamLedger[] =>
  [...ledgers.values()].filter(
    (ledger) =>
      keepsEveryMessage(ledger.spec) &&
      ["limits", "workqueue", "interest"].includes(ledger.spec.kind) &&
      ledger.missing("lost").length > 0,
  );

/** Lets a worker of each consumer of the damaged streams take a job. {@link finishSlowJobs} acknowledges them. */
export async function takeSlowJobs(installation: Installation): Promise<void> {
  for (const ledger of damagedStreams(installation)) {
    const { spec, view } = ledger;
    for (const [pick, { name }] of spec.consumers.entries()) {
      const job = view?.consumers[name] && (await installation.parts.application.takeJob(spec, name));
      if (!job) continue;
      installation.note("slow-workers");
      installation.slowJobs.push({ stream: streamKey(spec), pick, job });
      ledger.jobsOf(name).received([job.id]);
    }
  }
  await installation.observe(undefined, { hasOnlyTraffic: true });
}

/** The workers then finish their backlog, which shows a message that a late acknowledgement has removed. */
export async function finishSlowJobs(installation: Installation): Promise<void> {
  for (const { stream, pick, job } of installation.slowJobs.splice(0)) {
    const ledger = installation.ledgers.get(stream);
    const name = ledger?.spec.consumers[pick]?.name;
    if (!name || !ledger?.view?.consumers[name]) continue;
    ledger.jobsOf(name).received(await installation.parts.application.acknowledgeLate(ledger.spec, name, job));
    ledger.acknowledged(name, [job.id]);
    await playApplicationStep(installation, { do: "work", stream, pick, count: 500 });
  }
}

/** Keeps the application busy on the streams that lack messages, while a command repairs them. */
async function withTraffic(installation: Installation, traffic: Traffic, command: Promise<Ran>): Promise<Ran> {
  const { application } = installation.parts;
  const publish = async (ledger: StreamLedger): Promise<void> =>
    ledger.publishedDuringCommand(await application.tryPublish(ledger.spec));
  const publishPlain = async (ledger: StreamLedger): Promise<void> => {
    if (ledger.view) installation.note("plain-publishers");
    await during(command, async () => {
      ledger.publishedDuringCommand(await application.publishPlain(ledger.spec));
      // Without a pause, the publishes would reach their backoff before the command reaches its swap.
      await sleep(plainPauseMs);
    });
    // A connection's messages are stored in order, so this acknowledgement covers the plain publishes before it.
    if (!(await application.isClosed(ledger.spec))) await publish(ledger);
  };
  const work = async (ledger: StreamLedger, consumer: string): Promise<void> => {
    installation.note("workers");
    noteFinishedJobs(installation, ledger);
    await during(command, async () => {
      const receipt = await application.tryWork(ledger.spec, consumer);
      ledger.pulledDuringCommand(consumer, receipt);
      await sleep(jobMs);
    });
    // A queue removes acknowledged messages a moment after it has answered.
    await sleep(200);
  };
  // Each client has its own loop, so that one that waits for a timeout does not silence the others.
  const clients = damagedStreams(installation).flatMap((ledger) => [
    ...(traffic.hasTraffic ? [during(command, () => publish(ledger))] : []),
    ...(traffic.hasPlainPublishers ? [publishPlain(ledger)] : []),
    ...(traffic.hasWorkers ? ledger.spec.consumers.map(({ name }) => work(ledger, name)) : []),
  ]);
  await Promise.all(clients);
  return await command;
}
