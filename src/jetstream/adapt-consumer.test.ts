import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type AdaptedConsumer, adaptConsumer, withFields } from "./adapt-consumer.ts";
import type { AccountLimits, StreamConfig } from "./api-types.ts";
import { parseServerVersion } from "./server-version.ts";

const second = 1_000_000_000;
const adapt = (
  config: { readonly [key: string]: unknown },
  version: string,
  stream: Partial<StreamConfig> = {},
  limits?: Partial<AccountLimits>,
): AdaptedConsumer =>
  adaptConsumer(config, {
    stream: { name: "S", num_replicas: 1, ...stream },
    version: parseServerVersion(version) ?? assert.fail(),
    limits: limits as AccountLimits | undefined,
  });

describe("a consumer's configuration for another server", () => {
  it("has as many steps of backoff as that version takes", () => {
    const retry = { max_deliver: 3, backoff: [1, 2, 3].map((step) => step * second) };
    assert.deepEqual(adapt(retry, "2.10.23").fields, {});
    assert.deepEqual(adapt(retry, "2.10.22").fields, { backoff: [second, 2 * second] });
    assert.deepEqual(adapt({ max_deliver: 1, backoff: [second] }, "2.9.25").fields, {
      backoff: null,
      ack_wait: second,
    });
    const endless = { max_deliver: -1, backoff: [second] };
    assert.deepEqual(adapt(endless, "2.10.14").fields, {});
    assert.deepEqual(adapt(endless, "2.10.12").fields, { max_deliver: 2 ** 31 - 1 });
  });

  it("has only policies that are known, and groups only with one", () => {
    const first = { priority_policy: "prioritized", priority_groups: ["g"] };
    assert.deepEqual(adapt(first, "2.12.0").fields, {});
    assert.deepEqual(withFields(first, adapt(first, "2.11.17").fields), {});
    assert.deepEqual(withFields(first, adapt(first, "2.10.26").fields), {});
    assert.deepEqual(withFields({ priority_groups: ["g"] }, adapt({ priority_groups: ["g"] }, "2.12.8").fields), {});
    assert.match(
      adapt({ ack_policy: "flow_control" }, "2.12.15").refusal ?? "",
      /does not support the "flow_control" ack policy/,
    );
    assert.equal(adapt({ ack_policy: "flow_control" }, "2.14.0").refusal, undefined);
  });

  it("is refused where filters overlap, up to 2.12.4", () => {
    const filters = { filter_subjects: ["a.*.c", "a.b.*"] };
    assert.match(adapt(filters, "2.10.26").refusal ?? "", /overlapping subject filters/);
    assert.equal(adapt(filters, "2.12.5").refusal, undefined);
    assert.equal(adapt({ filter_subjects: ["a.b", "a.c"] }, "2.10.26").refusal, undefined);
  });

  it("keeps a single filter on a server that knows no list of them", () => {
    assert.deepEqual(adapt({ filter_subjects: ["a"] }, "2.9.25").fields, {
      filter_subjects: null,
      filter_subject: "a",
    });
  });

  it("stays within the limits of its stream and account", () => {
    const limits = { max_ack_pending: 100 };
    const consumer_limits = { max_ack_pending: 50, inactive_threshold: second };
    assert.deepEqual(adapt({ max_ack_pending: 1_000 }, "2.10.26", {}, limits).fields, limits);
    const both = adapt(
      { max_ack_pending: 1_000, inactive_threshold: 2 * second },
      "2.10.26",
      { consumer_limits },
      limits,
    );
    assert.deepEqual(both.fields, consumer_limits);
    assert.deepEqual(adapt({ num_replicas: 3 }, "2.10.26").fields, { num_replicas: 1 });
    const queue = { retention: "workqueue", num_replicas: 3 } as const;
    assert.deepEqual(adapt({ num_replicas: 1 }, "2.10.26", queue).fields, { num_replicas: 3 });
    assert.deepEqual(adapt({ num_replicas: 1 }, "2.10.26", { num_replicas: 3 }).fields, {});
    assert.deepEqual(adapt({ num_replicas: 0 }, "2.10.26", queue).fields, {});
  });
});
