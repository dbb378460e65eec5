import assert from "node:assert/strict";
import { it } from "node:test";
import { StuckNodes } from "./cluster-readiness.ts";

it("restarts a node that stays behind the meta leader, with growing pauses, and begins anew once all are ready", async () => {
  const stuck = new StuckNodes();
  const restarts: string[] = [];
  for (let second = 0; second < 200; second++) {
    const nodes = ["n1", "n2"].map((name) => ({
      name,
      restart: async () => void restarts.push(`${name} at ${second}`),
    }));
    const problem = second === 100 ? undefined : "n2: JetStream is not current with the meta leader";
    await stuck.help(nodes, problem, second * 1_000);
  }
  assert.deepEqual(restarts, ["n2 at 30", "n2 at 90", "n2 at 131", "n2 at 191"]);
});
