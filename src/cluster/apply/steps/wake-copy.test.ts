import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { eventually } from "../../../../test/support/eventually.ts";
import { publishAll } from "../../../../test/support/publish.ts";
import { StoryCluster } from "../../../../test/support/story-cluster.ts";
import { createStream, purgeStream } from "../../../../test/support/stream-setup.ts";
import { testedVersions } from "../../../../test/support/tested-versions.ts";
import { versionRules } from "../../../jetstream/version-rules.ts";
import { scaleUpStep } from "../../plan/plan-scale-ups.ts";
import { executeStep } from "./execute-step.ts";
import type { StepContext } from "./step-context.ts";

// Adding replicas stops copies mostly on a busy machine, so the requests are checked too.
describe("copies that get their replicas back", () => {
  for (const version of testedVersions(["2.14"], "2.10", "2.15"))
    it(`go on copying on ${version}, and none copies a message again`, async () => {
      await using cluster = await StoryCluster.start(version);
      const { api } = cluster.session;
      const nc = api.connection;
      await createStream(nc, { name: "IN", subjects: ["in"] }, { replicas: 3 });
      const names = ["M1", "S1", "M2", "S2"];
      const allHave = (messages: number): Promise<void> =>
        eventually(async () => {
          for (const name of names) assert.equal((await api.streamInfo(name)).state.messages, messages, name);
        });
      await publishAll(nc, [{ subject: "in" }]);
      for (const name of names) {
        const link = name.startsWith("M") ? { mirror: { name: "IN" } } : { sources: [{ name: "IN" }] };
        await createStream(nc, { name, subjects: [], ...link }, { replicas: 1 });
      }
      await allHave(1);
      await createStream(nc, { name: "PURGED", subjects: [], sources: [{ name: "IN" }] }, { replicas: 1 });
      await eventually(async () => assert.equal((await api.streamInfo("PURGED")).state.messages, 1));
      await purgeStream(nc, "PURGED");
      const steppedDown: string[] = [];
      nc.subscribe("$JS.API.STREAM.LEADER.STEPDOWN.*", {
        callback: (_error, { subject }) => void steppedDown.push(subject.split(".").at(-1) ?? ""),
      });
      const carried = await Promise.all(
        [...names, "PURGED"].map((stream) => {
          const step = scaleUpStep({ key: stream, target: { account: "A", stream }, wanted: 3, after: [], safe: true });
          return executeStep({ step, account: cluster.session } as StepContext);
        }),
      );
      await publishAll(nc, [{ subject: "in" }]);
      const left = carried.flatMap(({ checks = [] }) => checks.map(({ step, text }) => `${step}: ${text}`));
      if (versionRules(api.serverVersion).scaleUpStopsCopies) {
        assert.match(left.join("\n"), /^ask:copy:A\/PURGED: .*could copy deleted messages again[^\n]*$/);
        assert.deepEqual(steppedDown.sort(), names.toSorted());
      } else assert.deepEqual([left, steppedDown], [[], []]);
      await allHave(2);
    });
});
