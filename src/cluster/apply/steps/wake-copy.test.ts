import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { eventually } from "../../../../test/support/eventually.ts";
import { publishAll } from "../../../../test/support/publish.ts";
import { StoryCluster } from "../../../../test/support/story-cluster.ts";
import { createStream } from "../../../../test/support/stream-setup.ts";
import { testedVersions } from "../../../../test/support/tested-versions.ts";
import { scaleUpStep } from "../../plan/plan-scale-ups.ts";
import { carryOut } from "./carry-out.ts";
import type { StepContext } from "./step-context.ts";

// Adding replicas stops about every second copy, so there are several.
describe("copies that get their replicas back", () => {
  for (const version of testedVersions(["2.14"], "2.10", "2.15"))
    it(`go on copying on ${version}`, async () => {
      await using cluster = await StoryCluster.start(version);
      const { api } = cluster.session;
      const nc = api.connection;
      await createStream(nc, { name: "IN", subjects: ["in"] }, { replicas: 3 });
      const names = ["M1", "S1", "M2", "S2", "M3", "S3", "M4", "S4"];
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
      const said: string[] = [];
      await Promise.all(
        names.map((stream) => {
          const step = scaleUpStep({ key: stream, target: { account: "A", stream }, wanted: 3, after: [], safe: true });
          return carryOut({ step, account: cluster.session, say: (text) => void said.push(text) } as StepContext);
        }),
      );
      await publishAll(nc, [{ subject: "in" }]);
      assert.deepEqual(said, []);
      await allHave(2);
    });
});
