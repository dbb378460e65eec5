import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { testedCases, testedVersions, widens } from "../tested-versions.ts";
import type { Round } from "./plan-round.ts";
import { playRounds, tellRound } from "./play-rounds.ts";

const purge: Omit<Round, "number" | "setting"> = {
  seed: 0,
  accident: "purge",
  messages: 300,
  config: { storage: "file" },
  retries: true,
  controllerMs: 20,
  witness: "none",
  command: "undo",
  kill: undefined,
  isRepeated: true,
  workers: [{ name: "worker", filter: undefined, isPush: false, progress: 30, holdsEvery: 37, resumes: "undo" }],
};
const queue = { ...purge, accident: "re-creation", config: { storage: "file", retention: "workqueue" } } as const;

async function areUndone(version: string, some: readonly Omit<Round, "number" | "setting">[]): Promise<void> {
  const rounds = some.map((round, at): Round => ({ ...round, number: at + 1, setting: { version, servers: 3 } }));
  for (const played of await playRounds(rounds)) {
    const story = tellRound(played).join("\n");
    assert.deepEqual([played.faults, played.wasKilled], [[], played.round.kill !== undefined], story);
  }
}

describe("accidents with a controller", () => {
  for (const version of testedVersions(["2.15"], "2.10")) {
    it(`MG-21: are undone on ${version} after a kill while the stream has one replica`, widens, () =>
      areUndone(
        version,
        testedCases([true], false).flatMap((isSent) => {
          const kill = { after: "scale", requests: 0, isSent } as const;
          return [
            { ...purge, kill },
            { ...purge, kill, accident: "deletion", controllerMs: undefined },
          ];
        }),
      ),
    );
  }

  it(
    "MG-07: come back once if the consumer of a new interest stream kept up until it was blocked",
    widens,
    async () => {
      const round: Round = {
        ...purge,
        number: 1,
        setting: { version: "2.15", servers: 1 },
        accident: "re-creation",
        witness: "backup",
        config: { storage: "file", retention: "interest" },
        command: "restore",
        workers: purge.workers.map((worker) => ({ ...worker, holdsEvery: 0, resumes: "accident" })),
      };
      for (const played of await playRounds([round])) assert.deepEqual(played.faults, [], tellRound(played).join("\n"));
    },
  );

  it("MG-09: are undone after a kill while a stream in memory mirrors its temporary one", widens, async () => {
    const rounds = testedCases([4, 5], 3, 6).map(
      (requests): Round => ({
        ...purge,
        number: requests,
        setting: { version: "2.14", servers: 1 },
        accident: "re-creation",
        config: { storage: "memory" },
        controllerMs: undefined,
        witness: "backup",
        command: "restore",
        kill: { after: "delete", requests, isSent: true },
      }),
    );
    for (const played of await playRounds(rounds)) assert.deepEqual(played.faults, [], tellRound(played).join("\n"));
  });

  it(
    "MG-09: double nothing in memory on 2.10, if a mirror has read the restored stream before the next run",
    widens,
    async () => {
      const rounds = [false, true].map(
        (isSent, at): Round => ({
          ...purge,
          number: at + 1,
          setting: { version: "2.10", servers: 1 },
          accident: "re-creation",
          config: { storage: "memory" },
          controllerMs: undefined,
          kill: { after: "open", requests: 0, isSent },
          // A third run may refuse, because the new times no longer show what the stream has.
          isRepeated: false,
        }),
      );
      for (const played of await playRounds(rounds)) assert.deepEqual(played.faults, [], tellRound(played).join("\n"));
    },
  );

  it("MG-22: leave a work queue on 2.15 with consumers that deliver everything", () =>
    areUndone("2.15", testedCases([queue], queue, queue)));
});
