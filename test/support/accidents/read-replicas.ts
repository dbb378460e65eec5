import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { NatsConnection } from "@nats-io/nats-core";
import { askLeader, type LeaderContents } from "../ask-leader.ts";
import { patiently, requestMs } from "../histories/patiently.ts";
import { jsRequest } from "../js-request.ts";

interface Info {
  readonly config: { readonly num_replicas: number };
  readonly cluster?: {
    readonly leader?: string;
    readonly replicas?: readonly { readonly name: string; readonly current: boolean }[];
  };
}

/** Before 2.11 nobody can choose the next leader. */
const maxElections = 40;
/** A follower whose request to catch up was lost asks again after 5 s, and needs a leader then. It counts as current. */
const catchUpMs = 6_000;

/** What each server has of a stream that does not change. Only a leader answers for certain, so each becomes it once. */
export async function readReplicas(nc: NatsConnection, stream: string): Promise<ReadonlyMap<string, LeaderContents>> {
  const ask = <T>(verb: string, body?: object): Promise<T> =>
    jsRequest<T>(nc, `STREAM.${verb}.${stream}`, body, { timeout: requestMs });
  const found = new Map<string, LeaderContents>();
  for (let election = 0; election < maxElections; election++) {
    const { config, cluster } = await patiently(async () => {
      const info = await ask<Info>("INFO");
      const { leader, replicas = [] } = info.cluster ?? {};
      assert.ok(!info.cluster || (leader && replicas.every(({ current }) => current)), "a replica is behind");
      return info;
    });
    const leader = cluster?.leader ?? "the server";
    if (election % 4 === 3) await sleep(catchUpMs);
    if (!found.has(leader)) found.set(leader, await patiently(() => askLeader(nc, stream, requestMs)));
    if (found.size === config.num_replicas) return found;
    const preferred = cluster?.replicas?.find(({ name }) => !found.has(name))?.name;
    await ask("LEADER.STEPDOWN", { placement: { preferred } })
      .catch(() => ask("LEADER.STEPDOWN"))
      .catch(() => {});
    await sleep(200);
  }
  throw new Error(`only ${[...found.keys()]} became the leader`);
}
