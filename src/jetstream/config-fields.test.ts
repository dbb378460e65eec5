import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { adaptConsumer, withFields } from "./adapt-consumer.ts";
import type { StreamConfig } from "./api-types.ts";
import { filterStreamConfig } from "./config-fields.ts";
import { newerServerNotice } from "./known-servers.ts";
import { parseServerVersion, type ServerVersion } from "./server-version.ts";

const version = (text: string): ServerVersion => parseServerVersion(text) ?? assert.fail();
const known = ["2.12.8", "2.15.3", "2.15.4", "2.15.99"].map(version);
const newer = ["2.16.0-RC.1", "2.17.2", "3.0.0"].map(version);

describe("the settings of a server that is newer than Relight", () => {
  const stream = (next: object): StreamConfig =>
    ({
      name: "S",
      ...next,
      placement: { tags: ["a"], ...next },
      republish: { dest: "b", ...next },
      sources: [{ name: "O", external: { api: "c", ...next }, subject_transforms: [{ dest: "d", ...next }] }],
    }) as StreamConfig;

  it("are left out of a stream at any depth, for every patch of a known server", () => {
    for (const to of known) {
      assert.deepEqual(filterStreamConfig(stream({ next: 1, unset: false }), to), {
        config: stream({}),
        dropped: [
          "next",
          "placement.next",
          "republish.next",
          "sources.external.next",
          "sources.subject_transforms.next",
        ],
      });
    }
  });

  it("stay in a stream for a newer server", () => {
    const config = stream({ next: 1 });
    for (const to of newer)
      assert.deepEqual(filterStreamConfig({ ...config, template_owner: "" }, to), { config, dropped: [] });
  });

  const adapted = (config: Record<string, unknown>, to: ServerVersion) => {
    const { fields, notes, refusal } = adaptConsumer(config, { stream: { name: "S" }, version: to });
    return { config: withFields(config, fields), notes, refusal };
  };
  const consumer = { name: "c", next: 1, unset: false, metadata: { "_nats.req.level": "6", team: "a" } };

  it("are left out of a consumer, together with the API level that they require", () => {
    for (const to of known) {
      assert.deepEqual(adapted(consumer, to), {
        config: { name: "c", metadata: { team: "a" } },
        notes: [`next is omitted (not supported by nats-server ${to.text})`],
        refusal: undefined,
      });
      assert.deepEqual(adapted({ metadata: { "_nats.req.level": "6" } }, to).config, {});
    }
    for (const to of newer) assert.deepEqual(adapted(consumer, to).config, consumer);
  });

  it("make a known server refuse a consumer if they are policies", () => {
    for (const field of ["deliver_policy", "ack_policy", "replay_policy", "priority_policy"]) {
      for (const to of known)
        assert.match(adapted({ [field]: "next" }, to).refusal ?? "", /does not support .* "next"/);
      for (const to of newer) assert.equal(adapted({ [field]: "next" }, to).refusal, undefined);
    }
  });

  it("come with a notice", () => {
    for (const one of known) assert.equal(newerServerNotice(one), undefined);
    for (const one of newer) assert.match(newerServerNotice(one)?.text ?? "", /is newer than this Relight/);
  });
});
