import assert from "node:assert/strict";
import { it } from "node:test";
import { parseServerVersion, type ServerVersion } from "../../jetstream/server-version.ts";
import { restoresTimers } from "./early-deliveries.ts";

const release = (text: string): ServerVersion => parseServerVersion(text) as ServerVersion;

it("a plan promises no timers in a cluster that may have both 2.15 and older servers", () => {
  const keepsTimers = (version: ServerVersion): boolean =>
    restoresTimers({ route: "as-is", format: "v1" }, {}, { clustered: true, version });
  const old = release("2.12.8");
  assert.equal(keepsTimers(old), true);
  assert.equal(keepsTimers({ ...old, alternatives: [release("2.15.4")] }), false);
  assert.equal(keepsTimers({ ...old, hasUnknownMembers: true }), false);
});
