import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { purgeStream } from "../../../test/support/stream-setup.ts";
import { UndoScene } from "../../../test/support/undo-scene.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { plainState } from "../../source/stream-state.ts";
import { Accidents } from "./find-accidents.ts";
import { type RecoveredLoss, recoveryStates } from "./recovery-states.ts";

describe("the backups of a cluster recovery", () => {
  it("are those of a merge, without unrequested losses, empty or excluded backups, and a mirror's others", async () => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    const { repository, server } = story;
    const scene = await new UndoScene("S", server.session, repository).create();
    const backUpWith = async (messages: number, stream = scene): Promise<StreamEntry> => {
      await stream.publish(messages);
      const { snapshot } = await story.backUp(repository, { streams: [stream.name] });
      return snapshot.streams.find((entry) => entry.stream === stream.name) ?? assert.fail();
    };
    const choose = async (latest: StreamEntry, planned: StreamEntry, changes: Partial<RecoveredLoss> = {}) => {
      const accidents = await Accidents.open(repository, server.session);
      const loss = { planned, isRequested: false, excluded: [], accidents, ...changes };
      const states = await recoveryStates(repository, plainState(latest), loss);
      return states.map(({ entry, relation }) => `${entry.messages} ${relation}`);
    };

    const beforePurge = await backUpWith(40);
    await purgeStream(server.nc, "S");
    const planned = await backUpWith(30);
    assert.deepEqual(await choose(planned, planned), ["30 before"]);
    await scene.createAgain();
    assert.deepEqual(await choose(await backUpWith(0), planned), ["30 before"]);

    const latest = await backUpWith(5);
    assert.deepEqual(await choose(latest, planned), ["30 before", "5 after"]);
    assert.deepEqual(await choose(latest, planned, { isRequested: true }), ["40 before", "30 before", "5 after"]);
    const withoutDamaged = await choose(latest, planned, { isRequested: true, excluded: [beforePurge, latest] });
    assert.deepEqual(withoutDamaged, ["30 before"]);

    await scene.createAgain({ subjects: [], mirror: { name: "OTHER" } });
    assert.deepEqual(await choose(latest, await backUpWith(0), { isRequested: true }), ["0 before"]);
  });
});
