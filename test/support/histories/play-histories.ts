import { join } from "node:path";
import { inParallel } from "../../../src/system/in-parallel.ts";
import type { NatsCli } from "../nats-cli.ts";
import { inTemporaryDirectory } from "../temporary-directory.ts";
import { type History, nameSetting } from "./history.ts";
import { accountOf, type Played, playHistory } from "./play-history.ts";
import { Stage } from "./stage.ts";

export interface PlayOptions {
  readonly natsCli?: NatsCli | undefined;
  /** See `Props`. */
  readonly follow?: boolean | undefined;
  /** The number of stages at a time. Default: 3, because a cluster often waits for an election. */
  readonly stages?: number | undefined;
  readonly onPlayed?: ((played: Played) => void) | undefined;
}

/** More histories on a stage save starts and elections, but slow each other's writers down. */
const maxOnStage = 8;

/** Plays histories, several at a time on the same servers. Throws only if servers do not start. */
export async function playHistories(
  histories: readonly History[],
  { natsCli, follow, stages = 3, onPlayed }: PlayOptions = {},
): Promise<readonly Played[]> {
  const groups = [...Map.groupBy(histories, ({ setting }) => nameSetting(setting)).values()]
    .flatMap((same) => [...Map.groupBy(same, (_, index) => Math.floor(index / maxOnStage)).values()])
    .sort(([a], [b]) => (a?.number ?? 0) - (b?.number ?? 0));
  const all: Played[] = [];
  await inTemporaryDirectory((directory) =>
    inParallel(groups, stages, async (group) => {
      await using stage = await Stage.start((group[0] as History).setting, group.map(accountOf));
      const play = async (history: History): Promise<void> => {
        const played = await playHistory(history, {
          stage,
          natsCli,
          follow,
          directory: join(directory, accountOf(history)),
        });
        all.push(played);
        onPlayed?.(played);
      };
      await Promise.all(group.map(play));
    }),
  );
  return all.sort((a, b) => a.history.number - b.history.number);
}

/** The steps and the faults of a history. */
export function tellPlayed({ history, story, faults, warnings = [] }: Played): readonly string[] {
  const { config, sizes } = history;
  return [
    `create: ${JSON.stringify(config)}, payloads of ${[...new Set(sizes)].join(" to ")} bytes`,
    ...story,
    ...faults.map((fault) => `! ${fault}`),
    ...warnings,
  ];
}
