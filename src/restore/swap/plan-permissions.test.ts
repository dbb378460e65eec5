import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { permissionDenied } from "../../jetstream/permission-denied.ts";
import { findDenial, findDeniedPlans, type NeededPermissions, type UserPermissions } from "./plan-permissions.ts";

describe("findDenial", () => {
  const denied = (permissions: UserPermissions, needed: Partial<NeededPermissions>, prefix = "$JS.API"): unknown =>
    findDenial(permissions, { publish: [], ...needed }, prefix)?.context.subject;

  it("accepts the subjects that a server maps its own domain to", () => {
    const publish = ["$JS.hub.API.STREAM.UPDATE.S", "$JS.hub.API.$KV.conf.a"];
    assert.equal(denied({ publish: { allow: ["$JS.API.>", "$KV.>"] } }, { publish }, "$JS.hub.API"), undefined);
    assert.equal(denied({ publish: { allow: ["$JS.API.>"] } }, { publish }, "$JS.hub.API"), publish[1]);
  });

  it("refuses an append only if no subject of the stream is allowed", () => {
    const publishToSome = ["orders.>"];
    assert.equal(denied({ publish: { allow: ["*.eu"] } }, { publishToSome }), undefined);
    assert.equal(denied({ publish: { deny: ["orders.*"] } }, { publishToSome }), undefined);
    assert.equal(denied({ publish: { allow: ["orders", "$JS.>"] } }, { publishToSome }), "orders.>");
    assert.equal(denied({ publish: { deny: ["orders.>"] } }, { publishToSome }), "orders.>");
    assert.equal(denied({ subscribe: { allow: ["_INBOX.>"] } }, { subscribe: ["_RELIGHT.A.>"] }), "_RELIGHT.A.>");
  });
});

describe("findDeniedPlans for 1,000 streams", () => {
  async function check(permissions: UserPermissions | undefined, deniesProbes = false) {
    const requests: string[] = [];
    const request = async (subject: string) => {
      requests.push(subject);
      if (deniesProbes) throw permissionDenied({ operation: "publish", subject });
      return { data: Buffer.from(JSON.stringify({ data: { account: "APP", permissions } })) };
    };
    const info = { version: permissions ? "2.12.8" : "2.9.25" };
    const api = { prefix: "$JS.API", connection: { info, request, isClosed: () => false } } as unknown as JetStreamApi;
    const verbs = ["STREAM.DELETE", "CONSUMER.RESET.S", "STREAM.RESTORE"];
    const needs = Array.from({ length: 1_000 }, (_, at) => ({
      publish: verbs.map((verb) => `$JS.API.${verb}.S${at}`),
    }));
    return { requests, denied: [...(await findDeniedPlans(api, new Map(needs.entries()))).keys()] };
  }

  it("sends one request if the server reports the permissions", async () => {
    const result = await check({ publish: { deny: ["$JS.API.STREAM.DELETE.S700"] } });
    assert.deepEqual(result, { requests: ["$SYS.REQ.USER.INFO"], denied: [700] });
  });

  it("otherwise probes a sample, and never a deletion or a reset", async () => {
    const probes = (await check(undefined)).requests.filter((subject) => subject.startsWith("$JS."));
    assert.equal(probes.length, 50);
    assert.ok(probes.every((subject) => subject.includes(".STREAM.RESTORE.")));
    assert.equal((await check(undefined, true)).denied.length, 1_000);
  });
});
