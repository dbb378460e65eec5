import assert from "node:assert/strict";
import { connect, type NodeConnectionOptions } from "@nats-io/transport-node";
import { eventually } from "./eventually.ts";

interface Health {
  readonly server: { readonly name: string };
  readonly data?: { readonly status: string };
}

/**
 * Waits until the system account reaches so many servers, also through gateways, and each reports that its meta group,
 * streams and consumers are current. Use it before a command, because repeating the command would hide its failures.
 */
export async function awaitServers(system: NodeConnectionOptions, count: number): Promise<void> {
  const connection = await connect(system);
  await using _ = { [Symbol.asyncDispose]: () => connection.close() };
  await eventually(async () => {
    const limits = { strategy: "count", maxMessages: count, maxWait: 2_000 } as const;
    const replies = await Array.fromAsync(await connection.requestMany("$SYS.REQ.SERVER.PING.HEALTHZ", "", limits));
    const reports = replies.map((reply) => reply.json<Health>());
    assert.equal(reports.filter(({ data }) => data?.status === "ok").length, count, JSON.stringify(reports));
  });
}
