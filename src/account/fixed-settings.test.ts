import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { JsApiError, jsRequest } from "../../test/support/js-request.ts";
import { StoryServer } from "../../test/support/story-server.ts";
import { createConsumer, createStream } from "../../test/support/stream-setup.ts";
import { isLong } from "../../test/support/tested-versions.ts";
import type { ConsumerInfo, StreamConfig } from "../jetstream/api-types.ts";
import { comparedConsumer, comparedStream } from "../jetstream/compared-config.ts";
import { isAtLeast } from "../jetstream/server-version.ts";
import { fixedConsumerFields, fixedStreamFields } from "./fixed-settings.ts";

type Config = Readonly<Record<string, unknown>>;

/** Changes of a configuration, with the first minor version that knows the fields. */
const ofStreams: readonly (readonly [from: Config, to: Config, minor?: number])[] = [
  [{ storage: "file" }, { storage: "memory" }],
  [{ retention: "limits" }, { retention: "interest" }],
  [{ retention: "interest" }, { retention: "limits" }],
  [{ retention: "workqueue" }, { retention: "limits" }],
  [{ retention: "limits" }, { retention: "workqueue" }],
  [{ max_consumers: 5 }, { max_consumers: 6 }],
  [{ max_consumers: 5 }, {}],
  [{ deny_delete: true }, {}],
  [{}, { deny_delete: true }],
  [{ deny_purge: true }, {}],
  [{}, { deny_purge: true }],
  [{}, { sealed: true }],
  [{ mirror: { name: "A" }, subjects: [] }, {}],
  [
    { mirror: { name: "A" }, subjects: [] },
    { mirror: { name: "B" }, subjects: [] },
  ],
  [{}, { mirror: { name: "A" }, subjects: [] }],
  [{}, { sources: [{ name: "A" }] }],
  [{ sources: [{ name: "A" }] }, {}],
  [{ republish: { dest: "copy.>" } }, {}],
  [{}, { republish: { dest: "copy.>" } }],
  [{ discard: "new" }, { discard: "old" }],
  [{ no_ack: true }, {}],
  [{ allow_direct: true }, { allow_direct: false }],
  [{ allow_rollup_hdrs: true }, {}],
  [{ compression: "s2" }, { compression: "none" }, 10],
  [{ subject_transform: { src: "s.>", dest: "t.>" } }, {}, 10],
  [{ allow_msg_ttl: true }, {}, 11],
  [{}, { allow_msg_ttl: true }, 11],
  [{ allow_msg_counter: true }, {}, 12],
  [{}, { allow_msg_counter: true }, 12],
  [{ allow_msg_schedules: true }, {}, 12],
  [{}, { allow_msg_schedules: true }, 12],
  [{ allow_atomic: true }, {}, 12],
  [{ persist_mode: "async" }, {}, 12],
  [{ allow_batched: true }, {}, 14],
];

const hour = 3_600e9;
const push = { deliver_subject: "out", ack_policy: "none" };
const ofConsumers: readonly (readonly [from: Config, to: Config, minor?: number])[] = [
  [{ deliver_policy: "all" }, { deliver_policy: "new" }],
  [
    { deliver_policy: "by_start_sequence", opt_start_seq: 2 },
    { deliver_policy: "by_start_sequence", opt_start_seq: 3 },
  ],
  [{ ack_policy: "explicit" }, { ack_policy: "all" }],
  [{ replay_policy: "instant" }, { replay_policy: "original" }],
  [push, { ...push, idle_heartbeat: 5e9 }],
  [push, { ...push, idle_heartbeat: 5e9, flow_control: true }],
  [push, { ...push, deliver_subject: "elsewhere" }],
  [push, { ack_policy: "none" }],
  [{ ack_policy: "none" }, push],
  [{ max_waiting: 5 }, { max_waiting: 6 }],
  [{ ack_wait: hour }, {}],
  [{ max_deliver: 5 }, { max_deliver: 2 }],
  [{ max_ack_pending: 5 }, {}],
  [{ description: "a" }, {}],
  [{ filter_subject: "s.a" }, { filter_subject: "s.b" }],
  [{ inactive_threshold: hour }, {}],
  [{ headers_only: true }, {}],
  [{ filter_subjects: ["s.a", "s.b"] }, { filter_subjects: ["s.a"] }, 10],
];
const from = { deliver_policy: "by_start_time", opt_start_time: "2026-01-02T03:04:05Z" };

async function isRefused(request: Promise<unknown>): Promise<string | undefined> {
  try {
    await request;
    return undefined;
  } catch (error) {
    if (error instanceof JsApiError) return error.message;
    throw error;
  }
}

for (const version of isLong ? ["2.9", "2.10", "2.12", "2.14", "2.15"] : ["2.10", "2.15"]) {
  describe(`settings that no update can change, on nats-server ${version}`, () => {
    it("are those that the server refuses for a stream", async () => {
      await using story = await StoryServer.start(version);
      const { nc, session } = story;
      const server = session.api.serverVersion;
      for (const [index, [live, wanted, minor = 9]] of ofStreams.entries()) {
        if (!isAtLeast(server, 2, minor)) continue;
        const basis = { name: `S${index}`, subjects: ["s.>"] };
        await createStream(nc, { ...basis, ...live });
        const { config } = await session.api.streamInfo(basis.name);
        const next = { ...basis, ...wanted } as unknown as StreamConfig;
        const fixed = fixedStreamFields(comparedStream(config), comparedStream(next), server);
        const answer = await isRefused(jsRequest(nc, `STREAM.UPDATE.${basis.name}`, next));
        const text = `${JSON.stringify(live)} → ${JSON.stringify(wanted)}: fixed ${fixed}, the server: ${answer}`;
        assert.equal(fixed.length > 0, answer !== undefined, text);
        await session.api.deleteStream(basis.name);
      }
    });

    it("are those that the server refuses for a consumer", async () => {
      await using story = await StoryServer.start(version);
      const { nc, session } = story;
      const server = session.api.serverVersion;
      await createStream(nc, { name: "S", subjects: ["s.>"] });
      const stream = (await session.api.streamInfo("S")).config;
      const timed = [[from, { ...from, description: "a" }] as const];
      for (const [index, [live, wanted, minor = 9]] of [...ofConsumers, ...timed].entries()) {
        if (!isAtLeast(server, 2, minor)) continue;
        const name = `c${index}`;
        await createConsumer(nc, "S", { durable_name: name, ...live });
        const info = await jsRequest<ConsumerInfo>(nc, `CONSUMER.INFO.S.${name}`);
        const next = { durable_name: name, ack_policy: "explicit", ...wanted };
        const before = comparedConsumer(info.config, stream);
        const after = comparedConsumer(next, stream);
        const fixed = fixedConsumerFields(before, after, server, info);
        const request = { stream_name: "S", config: next };
        const answer = await isRefused(jsRequest(nc, `CONSUMER.DURABLE.CREATE.S.${name}`, request));
        const text = `${JSON.stringify(live)} → ${JSON.stringify(wanted)}: fixed ${fixed}, the server: ${answer}`;
        assert.equal(fixed.length > 0, answer !== undefined, text);
      }
    });
  });
}
