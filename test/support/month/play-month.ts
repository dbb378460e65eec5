import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { commandsIn } from "../../../src/hints/read-hint.ts";
import { eventually } from "../eventually.ts";
import type { Setting } from "../histories/history.ts";
import { type Accident, accidents } from "./accidents.ts";
import { ordinaryEvents } from "./ordinary-events.ts";
import { loseAtMostMs, World } from "./world.ts";

export interface PlayedMonth {
  readonly days: number;
  readonly accidents: number;
  readonly falseAlarms: readonly string[];
  readonly missed: readonly string[];
  /** The alarm's advice has failed, or has not led back to green. */
  readonly deadEnds: readonly string[];
}

export interface MonthChoices {
  /** A week, and no event that has to wait for a minute. */
  readonly isShort?: boolean | undefined;
  /** Only the events and accidents whose names have this text. */
  readonly only?: string | undefined;
  readonly onStep?: ((text: string) => void) | undefined;
}

/** A cluster's alarm waits for a minute and two probes. */
const alarmMs = 180_000;

class Missed extends Error {}

export async function playMonth(setting: Setting, { isShort, only, onStep }: MonthChoices = {}): Promise<PlayedMonth> {
  await using world = await World.start(setting);
  const found = { falseAlarms: [] as string[], missed: [] as string[], deadEnds: [] as string[] };
  const isWanted = ({ name, isSlow }: Pick<Accident, "name" | "isSlow">): boolean =>
    !(isShort && isSlow) && name.includes(only ?? "");
  let seen = 0;
  let played = 0;
  const noteAlarms = (when: string): void => {
    found.falseAlarms.push(...world.alarms.slice(seen).map(({ text }) => `${when}: ${text}`));
    seen = world.alarms.length;
  };
  /** Without an agent, only `status` can tell. */
  const withoutAgent = async (name: string): Promise<void> => {
    if (!isWanted({ name, isSlow: true })) return;
    onStep?.(name);
    played++;
    await sleep(loseAtMostMs + 2_000);
    if ((await world.paste("relight status")).code !== 1) found.missed.push(name);
  };

  await world.expect(0, "relight backup");
  await withoutAgent("the agent was never started");
  await world.startAgent();
  // The agent says that it had been missing.
  seen = world.alarms.length;
  const events = ordinaryEvents.filter((one) => isWanted(one) && (world.cluster || !one.needsCluster));
  const days = isShort || only ? events.length + 1 : 30;
  for (let day = 1; day <= days; day++) {
    const due = events.find((_, at) => Math.ceil(((at + 1) * days) / (events.length + 1)) === day);
    if (due) onStep?.(due.name);
    await due?.play(world);
    await world.passDay();
    noteAlarms(`day ${day}, ${due?.name ?? "nothing happens"}`);
  }
  await awaitGreen(world).catch((error: Error) => found.falseAlarms.push(error.message));
  const oldest = /\d{8}T\S+/.exec(await world.expect(0, "relight snapshots --json"))?.[0].slice(0, 29) ?? "";

  for (const accident of accidents.filter(
    (one) => isWanted(one) && (one.servers ?? setting.servers) === setting.servers,
  )) {
    onStep?.(accident.name);
    played++;
    const from = world.story.length;
    const alarm = async (): Promise<readonly string[]> => {
      for (const end = Date.now() + alarmMs; world.alarms.length === seen; await sleep(200))
        if (Date.now() > end) throw new Missed();
      const { text, hint = "" } = world.alarms[seen++] ?? {};
      world.story.push(`alarm: ${text}\n${hint}`);
      return commandsIn(hint);
    };
    try {
      await accident.play(world, alarm);
      await world.startApplications();
      await world.passDay();
      await awaitGreen(world);
    } catch (error) {
      const log = world.agent.lines
        .filter(({ type }) => type !== "backup")
        .slice(-8)
        .map(({ text }) => `agent: ${text}`);
      const story = [
        `${accident.name}: ${(error as Error).message}`,
        ...world.story.slice(from).slice(-6),
        ...log,
      ].join("\n");
      (error instanceof Missed ? found.missed : found.deadEnds).push(story);
      // What is left open would spoil the next accidents.
      if (!(error instanceof Missed)) break;
    }
    noteAlarms(`after "${accident.name}"`);
  }
  if ((await world.paste(`relight show ${oldest}`)).code !== 0) found.deadEnds.push("the history is lost");
  world.agent.signal("SIGKILL");
  await withoutAgent("the agent has died");
  return { days, accidents: played, ...found };
}

/** Waits until the agent has ended all its alarms, and `status` agrees. */
async function awaitGreen(world: World): Promise<void> {
  const count = (type: string): number => world.agent.lines.filter((line) => line.type === type).length;
  for (const end = Date.now() + alarmMs / 2; count("alarm-ended") < count("alarm") && Date.now() < end; )
    await sleep(200);
  if (count("alarm-ended") < count("alarm")) await world.paste("relight status");
  assert.ok(count("alarm-ended") >= count("alarm"), `an alarm stays open: ${world.alarms.at(-1)?.text}`);
  await eventually(() => world.expect(0, "relight status"), 2_000);
}
