import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { StreamConfig, StreamInfo } from "../../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import { unlimitedAccount } from "../../plan/account-limits.ts";
import { keptForCopiesWarnings, republishTargets } from "../../plan/receiving-streams.ts";
import type { RestorePlan } from "../../plan/restore-plan.ts";
import { checkDependents, recordDependents } from "./dependents.ts";

const streamWith = (name: string, subject: string): StreamInfo =>
  ({ config: { name, subjects: [subject] }, state: { consumer_count: 0 } }) as unknown as StreamInfo;

describe("the surroundings of a stream", () => {
  it("include each stream that can store what it republishes", () => {
    const streams = [streamWith("ONE", "to.*"), streamWith("TWO", "to.*.*"), streamWith("OTHER", "other.>")];
    const targetsOf = (dest: string): readonly string[] =>
      republishTargets({ republish: { dest } } as unknown as StreamConfig, streams).map(({ config }) => config.name);
    assert.deepEqual(targetsOf("to.{{wildcard(1)}}"), ["ONE"]);
    assert.deepEqual(targetsOf("to.$2.$1"), ["TWO"]);
    assert.deepEqual(targetsOf("to.{{Split(1,-)}}"), ["ONE", "TWO"]);
  });

  it("may fill an interest stream with limits, which keeps its messages for a copy", () => {
    const copy = { config: { name: "COPY", mirror: { name: "S" } } } as unknown as StreamInfo;
    const config: StreamConfig = { name: "S", retention: "interest", max_msgs: 100 };
    assert.match(keptForCopiesWarnings(config, [copy]).join(), /may reach max_msgs and evict unread messages/);
    assert.deepEqual(
      [keptForCopiesWarnings(config, []), keptForCopiesWarnings({ ...config, max_msgs: -1 }, [copy])],
      [[], []],
    );
  });

  it("are unknown, and neither fine nor wrong, if the streams cannot be listed", async () => {
    const api = { accountInfo: async () => unlimitedAccount } as JetStreamApi;
    const info = streamWith("S", "s");
    const after = { plan: { stream: "S" } as RestorePlan, info, patience: { leftMs: 0 } };
    const { faults, notes } = await checkDependents({}, api, await recordDependents(api, info, undefined), after);
    assert.deepEqual(faults, []);
    assert.match(notes.join(), /cannot check whether other streams copy/);
  });
});
