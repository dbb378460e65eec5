import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { NatsConnection } from "@nats-io/nats-core";
import { isKnown, isUnknown } from "../state/known.ts";
import { probeAsSystem } from "./system-view.ts";

/** Two servers of a cluster, as a user sees them who may ask for these things. */
function seenBy(allowed: RegExp): NatsConnection {
  const ping = (name: string): object => ({
    server: { name, id: `ID${name}`, cluster: "C", ver: "2.12.0", jetstream: true, time: "2026-01-01T00:00:00Z" },
    statsz: { active_servers: 2, jetstream: { config: {}, meta: { leader: "n1", cluster_size: 2 } } },
  });
  return {
    info: { server_id: "IDn1", cluster: "C", jetstream: true },
    requestMany: async () => ["n1", "n2"].map((name) => ({ json: () => ping(name) })),
    request: async (subject: string) => {
      if (!allowed.test(subject)) throw new Error(`Permissions Violation for Publish to "${subject}"`);
      return { json: () => ({ data: subject.endsWith("HEALTHZ") ? { status: "ok" } : { account_details: [] } }) };
    },
  } as unknown as NatsConnection;
}

describe("what the servers themselves report", () => {
  it("is complete for a user that may ask for everything", async () => {
    const view = await probeAsSystem(seenBy(/./));
    assert.ok(isKnown(view));
    assert.deepEqual(
      view.servers.map(({ ping, jsz, health }) => [ping.server.name, isKnown(jsz), isKnown(health)]),
      [
        ["n1", true, true],
        ["n2", true, true],
      ],
    );
  });

  it("is unknown for a user that may not ask for their streams, and does not look like empty servers", async () => {
    const view = await probeAsSystem(seenBy(/HEALTHZ/));
    assert.ok(isUnknown(view));
    assert.equal(view.unseen, "forbidden");
    assert.match(view.detail ?? "", /IDn1\.JSZ/);
  });

  it("lacks only the health for a user that may not ask for it", async () => {
    assert.ok(isKnown(await probeAsSystem(seenBy(/JSZ/))));
  });
});
