import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { openTestSession } from "../../test/support/open-test-session.ts";
import { testedVersions } from "../../test/support/tested-versions.ts";
import { LocalServer } from "../drill/servers/local-server.ts";
import { adaptConsumer, withFields } from "./adapt-consumer.ts";

const second = 1_000_000_000;
const retry = { ack_policy: "explicit", max_deliver: 3 };
const consumers: Readonly<Record<string, { readonly [key: string]: unknown }>> = {
  plain: {},
  "as many steps of backoff as deliveries": { ...retry, backoff: [second, 2 * second, 3 * second] },
  "fewer steps": { ...retry, backoff: [second, 2 * second] },
  "backoff without end": { ack_policy: "explicit", max_deliver: -1, backoff: [second] },
  prioritized: { ack_policy: "explicit", priority_policy: "prioritized", priority_groups: ["g"] },
  overflow: { ack_policy: "explicit", priority_policy: "overflow", priority_groups: ["g"] },
  "groups without a policy": { ack_policy: "explicit", priority_groups: ["g"] },
  "flow control": { ack_policy: "flow_control", deliver_subject: "out", max_ack_pending: 10 },
  "filters that overlap": { filter_subjects: ["s.*.c", "s.b.*"] },
  "other filters": { filter_subjects: ["s.a", "s.b"] },
  "many pending": { ack_policy: "explicit", max_ack_pending: 5_000 },
  "long inactive": { inactive_threshold: 60 * second },
  "three replicas": { num_replicas: 3 },
  "negative wait": { ack_policy: "explicit", ack_wait: -1 },
  "negative step": { ...retry, backoff: [second, -1] },
  "last of several filters": { deliver_policy: "last_per_subject", filter_subjects: ["s.a", "s.b"] },
  "reserved subject": { deliver_subject: "$JS.EVENT.mine" },
  paused: { pause_until: "2099-01-01T00:00:00Z" },
};

describe("consumers that are fitted to a server", { concurrency: 5 }, () => {
  for (const version of testedVersions(["2.10", "2.12", "2.14", "2.15"], "2.9")) {
    it(`are taken by nats-server ${version}, and those that are left out are not`, async () => {
      await using server = await LocalServer.start({ version });
      await using session = await openTestSession(server.url);
      const { api } = session;
      const limits = version === "2.9" ? {} : { max_ack_pending: 1_000, inactive_threshold: 30 * second };
      const config = { name: "S", subjects: ["s.>"], ...(version === "2.9" ? {} : { consumer_limits: limits }) };
      const { config: stream } = await api.request<{ config: typeof config }>("STREAM.CREATE.S", config);
      for (const [index, [title, consumer]] of Object.entries(consumers).entries()) {
        const name = `c${index}`;
        const { fields, refusal } = adaptConsumer(consumer, { stream, version: api.serverVersion });
        const given = withFields(consumer, fields);
        const answer = await api
          .request(`CONSUMER.DURABLE.CREATE.S.${name}`, { stream_name: "S", config: { ...given, durable_name: name } })
          .then(
            () => "",
            (error: Error) => error.message,
          );
        assert.equal(answer !== "", refusal !== undefined, `${title}: ${refusal ?? "taken"} / ${answer}`);
      }
    });
  }
});
