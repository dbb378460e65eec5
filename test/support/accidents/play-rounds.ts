import { join } from "node:path";
import { connect } from "@nats-io/transport-node";
import { LocalCluster } from "../../../src/drill/servers/local-cluster.ts";
import { LocalServer } from "../../../src/drill/servers/local-server.ts";
import { inParallel } from "../../../src/system/in-parallel.ts";
import { reserveMost, storeBytes } from "../bystanders/bystanders.ts";
import { nameSetting } from "../histories/history.ts";
import { patiently } from "../histories/patiently.ts";
import { inTemporaryDirectory } from "../temporary-directory.ts";
import type { Round } from "./plan-round.ts";
import { accountOf, type PlayedRound, playRound } from "./play-round.ts";

export interface PlayOptions {
  /** Rounds at a time. Default: 3. */
  readonly parallel?: number | undefined;
  readonly onPlayed?: ((played: PlayedRound) => void) | undefined;
}

const reserver = "reserver";

/** Plays rounds. Those of one setting share their servers. Throws only if servers do not start. */
export async function playRounds(
  rounds: readonly Round[],
  { parallel = 3, onPlayed }: PlayOptions = {},
): Promise<readonly PlayedRound[]> {
  const all: PlayedRound[] = [];
  for (const group of Map.groupBy(rounds, ({ setting }) => nameSetting(setting)).values()) {
    const { version, servers } = (group[0] as Round).setting;
    const accounts = [...group.map(accountOf), reserver].map((name) => ({
      name,
      users: [{ user: name, password: name }],
    }));
    await using started = await (servers === 1 ? LocalServer : LocalCluster).start({
      version,
      accounts,
      maxFileStore: storeBytes,
    });
    const nodes = started instanceof LocalCluster ? started.servers : [started];
    await using nc = await connect({ servers: started.url, user: reserver, pass: reserver, timeout: 60_000 });
    await patiently(() => reserveMost(nc, servers));
    await nc.close();
    await inTemporaryDirectory((directory) =>
      inParallel(group, parallel, async (round) => {
        const played = await playRound(round, nodes, join(directory, accountOf(round)));
        all.push(played);
        onPlayed?.(played);
      }),
    );
    // A graceful end would write stores that nobody reads again.
    await Promise.all(nodes.map((server) => server.kill()));
  }
  return all;
}

/** The plan, the commands and the faults of a round. */
export function tellRound({ round, story, faults }: PlayedRound): readonly string[] {
  const { seed: _seed, number: _number, setting: _setting, accident: _accident, ...plan } = round;
  return [JSON.stringify(plan), ...story, ...faults.map((fault) => `! ${fault}`)];
}
