import { readFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@nats-io/transport-node";
import type { LocalServer } from "../../../src/drill/servers/local-server.ts";
import { askLeader, type LeaderContents } from "../ask-leader.ts";
import { Bystanders } from "../bystanders/bystanders.ts";
import { patiently, requestMs } from "../histories/patiently.ts";
import { Application } from "./application.ts";
import { type Evidence, type Excuse, judgeStream, judgeWorker } from "./judge-round.ts";
import { Operator } from "./operator.ts";
import { judgeKeys } from "./overwrite-keys.ts";
import type { Round } from "./plan-round.ts";
import { readReplicas } from "./read-replicas.ts";

export interface PlayedRound {
  readonly round: Round;
  readonly faults: readonly string[];
  /** The commands, and what they said. */
  readonly story: readonly string[];
  readonly wasKilled: boolean;
  /** What the judge has let pass. */
  readonly excused: ReadonlySet<Excuse>;
  /** How many messages were acknowledged. */
  readonly acknowledged: number;
}

/** The account of a round. Its user and password are the same word. */
export const accountOf = ({ number }: Round): string => `round${number}`;

/** The exit code of a backup that finds a loss. */
const diverged = 16;
/** How long a consumer may still work between the last look at it and the end of its stream. */
const deletionMs = 100;

/** Plays a round in its account. Whatever goes wrong is a fault. */
export async function playRound(
  round: Round,
  servers: readonly LocalServer[],
  directory: string,
): Promise<PlayedRound> {
  const account = accountOf(round);
  const serverAt = (at: number): LocalServer => servers[(round.number + at) % servers.length] as LocalServer;
  const login = { user: account, pass: account, timeout: 60_000 };
  await using nc = await connect({ servers: serverAt(0).url, ...login });
  await using other = await connect({ servers: serverAt(1).url, ...login });
  await using application = new Application(round, [nc, other]);
  const { stream, publishers, workers, bucket } = application;
  const operator = new Operator(directory, account, serverAt(2).port);
  const read = (): Promise<LeaderContents> => patiently(() => askLeader(nc, stream, requestMs));
  const goOn = (): Promise<unknown> => Promise.all(publishers.map((one) => one.acknowledged(5)));
  const isGone = round.accident === "deletion";
  const isQueue = "retention" in round.config;
  const faults: string[] = [];
  const excused = new Set<Excuse>();
  let wasKilled = false;
  try {
    await using bystanders = await Bystanders.start(nc, stream);
    await Promise.all([operator.init(), application.start()]);
    if (!isQueue) await bystanders.addCopies();
    const backupBegan = performance.now();
    await operator.backUp();
    const seen = [await read()];
    const moment = new Date().toISOString();
    await goOn();

    const accidentBegan = performance.now();
    await application.haveAccident();
    const accidentEnded = performance.now();
    application.resume("accident");
    if (!isGone) await goOn();
    if (round.witness === "backup") await operator.backUp([0, diverged]);
    await using agent = round.witness === "agent" ? await operator.startAgent() : undefined;
    await agent?.says(isGone ? "alarm" : "backup");
    if (!isGone) seen.push(await read());

    const way = round.appends ? "--append" : "--no-append";
    const words =
      round.command === "restore"
        ? ["restore", "latest", stream, "--if-exists", "merge", way]
        : ["undo", stream, way, ...(bucket ? ["--at", moment, "--key", "db.*"] : [])];
    const floors = round.accident === "filtered purge" ? await application.floors() : undefined;
    if (!isQueue && !isGone) await bystanders.addReaders();
    application.resume("undo");
    const undoBegan = performance.now();
    const uncounted: [number, number, Excuse][] = [];
    const noteDeletion = (): void =>
      void uncounted.push([performance.now() - deletionMs, performance.now() + deletionMs, "last acknowledgements"]);
    nc.subscribe(`$JS.API.STREAM.DELETE.${stream}`, { callback: noteDeletion });
    if (round.kill) {
      const began = performance.now();
      wasKilled = await operator.undoUntil(words, round.kill);
      // A controller and the publishers get their chance.
      await sleep(300);
      if (wasKilled) uncounted.push([began, performance.now(), "killed run"]);
    }
    const hasRestored = await operator.undo(words);
    // The counters of a queue can make a purge look like work that was done. The command then says to name a time.
    const isQueuePurge = isQueue && round.accident.endsWith("purge");
    if (isQueuePurge && !hasRestored && !operator.hasPlanned) {
      excused.add("needed --at");
      await operator.undo(["undo", stream, way, "--at", moment]);
    }
    const undoEnded = performance.now();
    const refused = application.sent.filter(({ began, outcome }) => began > undoBegan && outcome === "refused");
    if (round.appends && !isGone && refused.length > 0) faults.push(`${refused.length} messages were refused`);
    await goOn();
    const { hadNoRoom } = operator;
    if (!isQueue) await operator.releaseDisplaced(stream);
    if (round.isRepeated && !hadNoRoom && (await operator.undo(words)))
      faults.push("the same command changed the stream again");
    await agent?.stop();
    await application.rest();
    const since = application.sent.filter(({ firstBegan, seq }) => firstBegan > undoBegan && seq > 0);
    const texts = since.map(({ text }) => text);
    faults.push(...(await bystanders.judge(texts, operator.faults)));
    if (operator.faults) excused.add("named bystander");
    await operator
      .backUp(hadNoRoom ? [0, diverged] : [0])
      .catch((error: Error) => faults.push(`the next ${error.message}`));

    const times = { backupBegan, accidentBegan, accidentEnded, undoEnded, uncounted };
    const evidence: Evidence = { round, sent: application.sent, workers, seen, floors, excused, hadNoRoom, ...times };
    const replicas = await readReplicas(nc, stream);
    for (const [server, contents] of replicas)
      faults.push(...judgeStream(evidence, contents).map((fault) => `${server}: ${fault}`));
    if (bucket) faults.push(...(await judgeKeys(bucket)));
    const [contents] = replicas.values();
    await Promise.all(workers.map((worker) => application.drain(worker)));
    for (const worker of workers)
      faults.push(
        ...judgeWorker(
          evidence,
          worker,
          contents as LeaderContents,
          operator.twice(worker.plan.name),
          operator.mayBeReset(worker.plan.name),
        ),
      );
  } catch (error) {
    faults.push(error instanceof Error ? error.message : String(error));
  }
  const acknowledged = application.sent.filter(({ seq }) => seq > 0).length;
  const story = [...operator.story, ...(faults.length > 0 ? await logLines(servers, account) : [])];
  return { round, faults, story, wasKilled, excused, acknowledged };
}

/** What the servers have logged about an account, in the order of time. */
async function logLines(servers: readonly LocalServer[], account: string): Promise<readonly string[]> {
  const logs = await Promise.all(servers.map(({ logPath }) => readFile(logPath, "utf8")));
  const own = logs.map((log) => log.split("\n").filter((line) => line.includes(`${account} >`)));
  return own.flatMap((lines, at) => lines.map((line) => line.replace(/^\S+ \S+ (\S+)/, `$1 server ${at + 1}`))).sort();
}
