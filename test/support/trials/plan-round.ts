import { Dice } from "./dice.ts";
import {
  type Act,
  type Disaster,
  idOf,
  type Loss,
  type Mistake,
  type PlannedStream,
  type Round,
  type Run,
  type StreamSort,
} from "./round.ts";

const sorts: readonly StreamSort[] = ["log", "log", "log", "capped", "queue", "interest", "bucket"];
const mistakes: readonly Mistake[] = ["no-backups", "no-backups", "no-directory", "unknown-server", "not-gone"];

/** Creates the round of a seed. The same seed gives the same round. */
export function planRound(seed: number): Round {
  const dice = new Dice(seed);
  const servers = ["n1", "n2", "n3", "n4", "n5"].slice(0, dice.pick([3, 4, 4, 5, 5]));
  const losses = planLosses(dice, servers);
  const streams = planStreams(dice, servers, losses);
  const disasters = [planDisaster(dice, streams, losses)];
  const left = servers.filter((name) => !losses.some(({ server, returns }) => server === name && !returns));
  if (left.length >= 3 && dice.chance(20)) {
    disasters.push(planDisaster(dice, streams, planLosses(dice, left)));
  }
  return { seed, servers, streams, disasters };
}

/** Chooses one or two servers, so that the meta group has a quorum when Relight runs. */
function planLosses(dice: Dice, servers: readonly string[]): readonly Loss[] {
  const two = dice.chance(servers.length === 5 ? 50 : 20);
  return dice.some(servers, two ? 2 : 1).map((server, index) => ({
    server,
    how: dice.pick(["killed", "stopped"]),
    disk: dice.pick(["kept", "emptied"]),
    returns: dice.chance(25) || (index === 1 && servers.length < 5),
  }));
}

/** Half of the streams with one replica are on a server that will be lost. */
function planStreams(dice: Dice, servers: readonly string[], losses: readonly Loss[]): readonly PlannedStream[] {
  const accounts = dice.chance(20) ? ["APP", "SHOP"] : ["APP"];
  return Array.from({ length: dice.between(2, 5) }, (_, index) => {
    const sort = dice.pick(sorts);
    const replicas = dice.pick([1, 1, 1, 2, 3, 3]);
    const lost = replicas === 1 && dice.chance(50);
    return {
      account: dice.pick(accounts),
      name: sort === "bucket" ? `KV_B${index}` : `${sort.toUpperCase()}${index}`,
      sort,
      homes: dice.some(lost ? losses.map(({ server }) => server) : servers, replicas),
    };
  });
}

function planDisaster(dice: Dice, streams: readonly PlannedStream[], losses: readonly Loss[]): Disaster {
  const before = planActs(dice, streams);
  // Only streams that never drop messages, so that the test can expect each one.
  const lasting = [...streams.keys()].filter((index) => ["log", "queue"].includes(streams[index]?.sort ?? ""));
  const writers = dice.some(lasting, dice.pick([0, 0, 1, 2]));
  const afterwards = dice.pick(["nothing", "nothing", "nothing", "again", "revival"] as const);
  const backups = dice.pick(["newest", "all"] as const);
  return { before, losses, writers, runs: planRuns(dice, streams), backups, withoutSpare: dice.chance(50), afterwards };
}

function planActs(dice: Dice, streams: readonly PlannedStream[]): readonly Act[] {
  const acts: Act[] = [];
  for (const [stream, { sort }] of streams.entries()) {
    const parts = dice.pick([0, 1, 2, 3, 3]);
    for (let part = 0; part < parts; part++) {
      acts.push({ kind: "publish", stream, messages: dice.between(1, 120) });
      if (sort !== "bucket" && dice.chance(40)) acts.push({ kind: "work", stream, messages: dice.between(1, 60) });
    }
    if (dice.chance(8)) acts.push({ kind: "purge", stream });
    if (sort !== "bucket" && sort !== "queue" && dice.chance(15)) acts.push({ kind: "consume", stream });
  }
  const mixed = [...dice.some(acts, acts.length)];
  const insert = (at: number, act: Act): void => void mixed.splice(at, 0, act);
  const anywhere = (): number => dice.between(0, mixed.length);
  // Half of the backups are made last, so that they have everything.
  const backups = dice.pick([0, 1, 1, 1, 1, 2]);
  for (let backup = 0; backup < backups; backup++) {
    const layout = dice.pick(["relight", "relight", "nats"] as const);
    insert(dice.chance(50) ? mixed.length : anywhere(), { kind: "back-up", layout });
  }
  const looks = { never: [], empty: [0], once: [anywhere()], often: [0, anywhere(), anywhere(), mixed.length] };
  for (const at of looks[dice.pick(["never", "never", "empty", "once", "often"] as const)])
    insert(at, { kind: "look" });
  return mixed;
}

function planRuns(dice: Dice, streams: readonly PlannedStream[]): readonly Run[] {
  const releases = [["APP/*"], dice.some(streams.map(idOf), 1), dice.some(streams.map(idOf), 2)];
  const release = dice.chance(25) ? dice.pick(releases) : [];
  const runs: Run[] = [];
  if (dice.chance(25)) runs.push({ mistake: dice.pick(mistakes), release: [], cut: null });
  for (let cuts = dice.pick([0, 0, 0, 1, 1, 2]); cuts > 0; cuts--) {
    const cut = {
      signal: dice.pick(["SIGKILL", "SIGKILL", "SIGINT"] as const),
      lines: dice.between(1, 8),
      ms: dice.pick([0, 0, 50, 500, 3_000]),
    };
    runs.push({ mistake: null, release, cut });
  }
  return [...runs, { mistake: null, release, cut: null }];
}
