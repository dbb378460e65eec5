import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { parseServerVersion } from "../../jetstream/server-version.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import { serverNotes } from "./describe-backup.ts";

function notesOf(version: string, config: Partial<StreamConfig>): readonly string[] {
  const parsed = parseServerVersion(version);
  assert.ok(parsed);
  const whole = { name: "S", subjects: ["s"], retention: "limits", num_replicas: 1, ...config } as StreamConfig;
  return serverNotes(whole, versionRules(parsed));
}

describe("serverNotes", () => {
  it("warns that a stream outgrows its limits if the server applies them only after the snapshot", () => {
    for (const limit of [{ max_bytes: 1 }, { max_msgs: 1 }, { max_age: 1 }, { max_msgs_per_subject: 1 }]) {
      assert.match(notesOf("2.9.25", limit).join(), /does not enforce stream limits .* Allow extra storage/);
      assert.deepEqual(notesOf("2.10.26", limit), []);
    }
    assert.deepEqual(notesOf("2.9.25", { max_bytes: -1, max_msgs: -1, max_age: 0, max_msgs_per_subject: -1 }), []);
  });
});
