import assert from "node:assert/strict";
import { it } from "node:test";
import { parseServerVersion } from "../../jetstream/server-version.ts";
import { controllerWarnings } from "./controller-warnings.ts";

it("a swap warns of controllers only in a cluster that they can hang", () => {
  const count = (topology: "cluster" | "standalone", version: string): number =>
    controllerWarnings({ topology, hostVersion: parseServerVersion(version) ?? assert.fail() }).length;
  assert.deepEqual([count("cluster", "2.11.8"), count("cluster", "2.11.9"), count("standalone", "2.10.26")], [1, 0, 0]);
});
