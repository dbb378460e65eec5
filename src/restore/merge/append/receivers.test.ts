import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Message } from "../../../formats/message-batches.ts";
import type { StreamConfig, StreamInfo } from "../../../jetstream/api-types.ts";
import type { ExternalLiveCopy } from "../../plan/live-copies.ts";
import { Receivers } from "./receivers.ts";

const origin = { name: "S", subjects: ["s.*"], republish: { src: ">", dest: "re.>" } } as StreamConfig;
const source = { sources: [{ name: "S" }] };
const republished = { subjects: ["re.>"] };

/** The limit at which a stream with 8 messages on s.a and 1 on s.b would evict some for the appended ones. */
async function evictingLimit(config: object, appended: string, { isListed = true } = {}): Promise<string | undefined> {
  const state = { messages: 9, bytes: 900, num_subjects: 2 };
  const receivers = new Receivers(origin, [{ config: { name: "COPY", ...config }, state } as StreamInfo], []);
  const empty = new Uint8Array(0);
  for (const token of appended)
    receivers.add({ subject: `s.${token}`, headers: empty, payload: empty } as Message, 100);
  const counts = new Map(Object.entries({ "s.a": 8, "s.b": 1 }));
  return (await receivers.findEviction(async () => (isListed ? counts : undefined)))?.limit;
}

describe("MG-38: an append must push no message out of a downstream stream", () => {
  it("by its total limits", async () => {
    assert.equal(await evictingLimit({ ...source, max_msgs: 11 }, "ab"), undefined);
    assert.equal(await evictingLimit({ ...source, max_msgs: 10 }, "ab"), "max_msgs");
    assert.equal(await evictingLimit({ ...republished, max_bytes: 1_000 }, "ab"), "max_bytes");
    const filtered = { sources: [{ name: "S", filter_subject: "s.c" }], max_msgs: 9 };
    assert.equal(await evictingLimit(filtered, "ab"), undefined);
  });

  it("by its limit per subject, which counts only for the subjects that get messages", async () => {
    const config = { ...source, max_msgs_per_subject: 8 };
    assert.equal(await evictingLimit(config, "bbbbbbbccc"), undefined);
    assert.equal(await evictingLimit(config, "bbbbbbbb"), "max_msgs_per_subject");
    assert.equal(await evictingLimit({ ...config, discard: "new" }, "a"), "max_msgs_per_subject");
    assert.equal(await evictingLimit({ ...config, discard: "new", discard_new_per_subject: true }, "a"), undefined);
  });

  it("also in another account, whose storage is not that of the origin's", async () => {
    const config = { name: "COPY", sources: [{ name: "S", external: { api: "X" } }], max_msgs: 9 };
    const copy = { info: { config, state: { messages: 9, bytes: 900 } }, home: { account: "AUDIT" } };
    const receivers = new Receivers(origin, [], [copy as unknown as ExternalLiveCopy]);
    receivers.add({ subject: "s.a", headers: new Uint8Array(0), payload: new Uint8Array(0) } as Message, 100);
    assert.deepEqual(await receivers.findEviction(async () => undefined), { name: "AUDIT/COPY", limit: "max_msgs" });
    assert.deepEqual(receivers.growth, []);
  });

  it("assumes the fullest subject if the subjects change on the way, or cannot be listed", async () => {
    assert.equal(await evictingLimit({ ...republished, max_msgs_per_subject: 10 }, "bc"), undefined);
    assert.equal(await evictingLimit({ ...republished, max_msgs_per_subject: 9 }, "bc"), "max_msgs_per_subject");
    const config = { ...source, max_msgs_per_subject: 9 };
    assert.equal(await evictingLimit(config, "bc", { isListed: false }), undefined);
    assert.equal(await evictingLimit(config, "bb", { isListed: false }), "max_msgs_per_subject");
  });
});
