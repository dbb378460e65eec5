import assert from "node:assert/strict";
import { statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Repository } from "../../../src/repository/repository.ts";
import { eventually } from "../eventually.ts";
import { Dice } from "../trials/dice.ts";
import { AgentScene, loseAtMostMs } from "./agent-scene.ts";
import { BusyStreams, streamNames } from "./busy-streams.ts";
import { type CapturedMoment, captureMoment, judgeMoments } from "./captured-moments.ts";
import { falseAlarms, type SeenBackup } from "./false-alarms.ts";

export interface AgentTrialOptions {
  readonly seed: number;
  readonly minutes: number;
  readonly version: string;
  readonly say: (text: string) => void;
}

export interface AgentTrialResult {
  /** Broken promises. Empty if all went well. */
  readonly faults: readonly string[];
  readonly moments: number;
  readonly backups: number;
  readonly alarms: number;
}

/** Two agents work while everything around them fails now and then. Throws where the trial cannot go on. */
export async function playAgentTrial({ seed, minutes, version, say }: AgentTrialOptions): Promise<AgentTrialResult> {
  const dice = new Dice(seed);
  // The writers get their own dice, because their timing is not repeatable.
  await using scene = await AgentScene.start(version, new Dice(`${seed} streams`));
  const moments: CapturedMoment[] = [await captureMoment(scene)];
  const replaced: { readonly stream: string; readonly at: number }[] = [];
  const loseStream = async (stream: string, lose: (stream: string) => Promise<unknown>): Promise<void> => {
    moments.push(await captureMoment(scene));
    await scene.streams.pause();
    const at = Date.now();
    replaced.push({ stream, at });
    await lose(stream);
    await scene.streams.publish(stream, 3);
    await eventually(() => {
      const told = scene.alarms.began.filter((one) => one.kind === "history" && one.stream === stream);
      assert.ok(
        told.some(({ since }) => Date.parse(since) >= at),
        `nobody was told that ${stream} lost its messages`,
      );
    });
    scene.streams.resume();
  };
  const acts: Readonly<Record<string, () => Promise<void>>> = {
    "the server restarts": async () => {
      await scene.story.server.terminate(dice.pick(["SIGKILL", "SIGTERM"]));
      await sleep(dice.between(0, 3_000));
      await scene.launchServer();
    },
    "the store fails for a moment": async () => {
      scene.setStore("fails");
      await sleep(dice.between(100, 5_000));
      scene.setStore("works");
    },
    "an agent is killed": async () => {
      const startAgain = await scene.killAgent(dice.between(0, 1));
      await sleep(dice.between(0, 5_000));
      await startAgain();
    },
    "the server is down until somebody is told": async () => {
      await untilTold(scene, () => scene.story.server.kill());
      await scene.launchServer();
    },
    "the store fails until somebody is told": async () => {
      await untilTold(scene, async () => scene.setStore("fails"));
      scene.setStore("works");
    },
    "a stream is replaced by a new one": () =>
      loseStream(dice.pick(streamNames), async (stream) => {
        await scene.session.api.deleteStream(stream);
        await BusyStreams.create(scene.session, stream);
      }),
    "a stream is purged by accident": () => loseStream("LOG", () => scene.session.api.request("STREAM.PURGE.LOG")),
  };
  const until = Date.now() + minutes * 60_000;
  while (Date.now() < until) {
    for (const act of dice.some(Object.keys(acts), Object.keys(acts).length)) {
      if (Date.now() >= until) break;
      say(act);
      await acts[act]?.();
      await sleep(dice.between(0, 5_000));
      moments.push(await captureMoment(scene));
    }
  }
  say("all is well again");
  await allOver(scene);
  await scene.stopAgents();
  const backups = await seenBackups(scene.repository);
  const told = scene.alarms.began;
  const untrue = falseAlarms(told, { backups, loseAtMostMs, replaced, outages: scene.outages });
  say(`restoring ${moments.length} moments`);
  const faults = [
    ...untrue.map(({ since, text }) => `a false alarm at ${since}: ${text}`),
    ...(await judgeMoments(scene.repository, moments, version)),
  ];
  return { faults, moments: moments.length, backups: backups.length, alarms: told.length };
}

/** Begins something that keeps agents from backing up. */
async function untilTold(scene: AgentScene, begin: () => Promise<void>): Promise<void> {
  await allOver(scene);
  await begin();
  await eventually(() => {
    assert.ok(
      scene.alarms.open.some(({ kind }) => kind === "no-backup"),
      "nobody was told that there are no backups",
    );
  });
}

const allOver = ({ alarms }: AgentScene): Promise<void> =>
  eventually(() => assert.deepEqual(alarms.open, [], "nobody was told that an alarm is over"));

async function seenBackups(repository: Repository): Promise<readonly SeenBackup[]> {
  return await Promise.all(
    (await repository.snapshots()).map(async (name) => {
      const { streams } = await repository.readSnapshot(name);
      const present = streams.filter(({ vanishedAt }) => vanishedAt === null);
      return {
        // A file gets its name when all of it is written.
        visibleAt: statSync(join(repository.store.address, name.name)).ctimeMs,
        takenAt: new Map(present.map(({ stream, takenAt }) => [stream, Date.parse(takenAt)])),
      };
    }),
  );
}
