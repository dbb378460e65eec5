import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { TimeoutError } from "@nats-io/nats-core";
import { type HealthReport, parseLoadFailures } from "../../jetstream/accounts/load-failures.ts";
import type { Session } from "../../jetstream/session.ts";
import { findCreationRefusals } from "./refuse-not-loaded.ts";

const notRecovered = (name: string): string => `JetStream stream '${name}' could not be recovered`;

describe("parseLoadFailures", () => {
  const parse = (report: HealthReport) => parseLoadFailures(report, "APP", ["ORDERS", "OTHER"]);

  it("ignores other accounts and other health errors", () => {
    const errors = [
      notRecovered("APP > ORDERS"),
      notRecovered("DECOY > OTHER"),
      "JetStream stream 'APP > OTHER' is not current: stream not found",
    ].map((error) => ({ error }));
    assert.deepEqual(parse({ errors }), { streams: new Set(["ORDERS"]), isComplete: true });
  });

  it("is incomplete if the server reports only its first error", () => {
    const error = notRecovered("APP > ORDERS");
    assert.deepEqual(parse({ error }), { streams: new Set(["ORDERS"]), isComplete: false });
  });
});

describe("findCreationRefusals", () => {
  function sessionWithSlowHealthCheck(cluster: string | undefined): Session {
    const connection = {
      info: { server_id: "N1", jetstream: true, cluster },
      getServer: () => "127.0.0.1:1",
      isClosed: () => false,
      request: () => Promise.reject(new TimeoutError()),
    };
    return {
      api: { connection, prefix: "$JS.API", account: "APP", timeoutMs: 1 },
      borrowSystem: async () => ({ connection, [Symbol.asyncDispose]: async () => {} }),
    } as unknown as Session;
  }

  it("refuses if the health check of a standalone server times out", async () => {
    const refusals = await findCreationRefusals({}, sessionWithSlowHealthCheck(undefined), ["ORDERS"]);
    assert.equal(refusals.get("ORDERS")?.code, "TIMEOUT");
  });

  it("does not block the recovery of a cluster", async () => {
    assert.equal((await findCreationRefusals({}, sessionWithSlowHealthCheck("prod"), ["ORDERS"])).size, 0);
  });
});
