import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setImmediate } from "node:timers/promises";
import type { MsgHdrs } from "@nats-io/nats-core";
import { FakeServer, streamInfo, timedOut } from "../../../test/support/swap-model/fake-server.ts";
import { ApiErrorCode } from "../../jetstream/api-error-codes.ts";
import { chooseReceiver, type RestoreRequest } from "./choose-receiver.ts";

const apiLevels = { "2.10": undefined, "2.14": 4, "2.15": 5 } as const;
type Minor = keyof typeof apiLevels;
/** The version of a receiver that answers, or what happens to a request that gets no answer. */
type Pick = Minor | "leaderless" | "lost" | "rival";

/** A cluster that handles the restore requests as `picks` says, and repeats the last pick. */
function cluster(metaLeader: Minor, picks: readonly Pick[], settings: Partial<RestoreRequest> = {}) {
  const server = new FakeServer({ version: "2.10.26", isCluster: true });
  const hooks: { onDeletion?: (() => unknown) | undefined } = {};
  let requests = 0;
  let pick: Pick | undefined;
  server.on("INFO", () => ({ api: { level: apiLevels[metaLeader] } }));
  server.on("STREAM.NAMES", () => (pick && pick !== "lost" ? { total: 1, streams: ["S"] } : undefined));
  server.on("STREAM.DELETE.S", () => {
    if (hooks.onDeletion) return hooks.onDeletion();
    pick = undefined;
    return {};
  });
  const { connection } = server.api;
  const request = connection.request;
  connection.request = async (subject, payload, options) => {
    const required = (options as { headers?: MsgHdrs }).headers?.get("Nats-Required-Api-Level");
    if (!required) return await request(subject, payload, options);
    const isRefused = (apiLevels[pick as Minor] ?? Number.POSITIVE_INFINITY) < Number(required);
    const err_code = isRefused ? ApiErrorCode.requiredApiLevel : ApiErrorCode.streamNotFound;
    return { json: () => ({ error: { err_code } }) } as never;
  };
  const send = async (): Promise<string> => {
    pick = picks[requests++] ?? picks.at(-1);
    if (pick === "rival") server.put(streamInfo());
    if (pick && pick in apiLevels) return pick;
    // The fake responds and sleeps in microtasks, so this outlasts every probe.
    await setImmediate();
    throw timedOut();
  };
  const receiver = chooseReceiver(server.context, server.api, {
    stream: "S",
    replicas: 3,
    hasConsumers: true,
    send,
    ...settings,
  });
  return { server, hooks, receiver };
}

async function outcome(...scene: Parameters<typeof cluster>): Promise<[receiver: string, deletions: number]> {
  const { server, receiver } = cluster(...scene);
  return [await receiver, server.writes.length];
}

describe("the receiver of a restore in a cluster of mixed versions", () => {
  it("is chosen again if it cannot win its election under a 2.15 meta leader", async () => {
    assert.deepEqual(await outcome("2.15", ["leaderless", "leaderless", "2.15"]), ["2.15", 2]);
  });

  it("is awaited without a deletion under an older meta leader, or if the name is free or has a stream", async () => {
    for (const [metaLeader, pick] of [
      ["2.10", "leaderless"],
      ["2.15", "lost"],
      ["2.15", "rival"],
    ] as const) {
      const { server, receiver } = cluster(metaLeader, [pick]);
      const context = { subject: "", ...(metaLeader === "2.15" && { isCollisionFree: true }) };
      await assert.rejects(receiver, { code: "TIMEOUT", context });
      assert.deepEqual(server.writes, []);
    }
  });

  it("is chosen again if an older meta leader would ignore its consumers", async () => {
    assert.deepEqual(await outcome("2.14", ["2.15", "2.15", "2.14"]), ["2.14", 2]);
    assert.deepEqual(await outcome("2.10", ["2.15", "2.10"]), ["2.10", 1]);
  });

  it("is deleted again after an unanswered deletion, unless another client has created the stream", async () => {
    for (const hasRival of [false, true]) {
      const { server, hooks, receiver } = cluster("2.14", ["2.15", "2.14"]);
      hooks.onDeletion = () => {
        hooks.onDeletion = undefined;
        if (hasRival) server.put(streamInfo());
        throw timedOut();
      };
      await receiver;
      assert.equal(server.writes.length, hasRival ? 1 : 2);
    }
  });

  it("may run 2.15 if no other is picked, or no replicated consumer is restored", async () => {
    assert.deepEqual(await outcome("2.14", ["2.15"]), ["2.15", 19]);
    assert.deepEqual(await outcome("2.14", ["2.15"], { hasConsumers: false }), ["2.15", 0]);
    assert.deepEqual(await outcome("2.14", ["2.15"], { replicas: 1 }), ["2.15", 0]);
  });
});
