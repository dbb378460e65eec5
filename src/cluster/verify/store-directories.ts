import type { NatsConnection } from "@nats-io/nats-core";
import { askServer } from "../observe/ask-servers.ts";
import type { Probe } from "../state/cluster-state.ts";
import { isKnown } from "../state/known.ts";
import type { VerifiedReplica, VerifiedStream } from "./verified-stream.ts";

interface StoreAnswer {
  readonly config?: { readonly store_dir?: string };
}

/** Adds where the servers of damaged replicas keep their files, for the steps of the repair. Never throws. */
export async function withDirectories(
  verified: VerifiedStream,
  { servers }: Probe,
  system: NatsConnection | undefined,
): Promise<VerifiedStream> {
  const located = async (replica: VerifiedReplica): Promise<VerifiedReplica> => {
    const id = servers.find(({ name }) => name === replica.server)?.id;
    if (replica.verdict !== "damaged" || !system || id === undefined || !isKnown(id)) return replica;
    const answer = await askServer<StoreAnswer>(system, id, "JSZ", { body: {}, timeoutMs: 2_000 });
    const directory = isKnown(answer) ? answer.config?.store_dir : undefined;
    return directory ? { ...replica, directory } : replica;
  };
  return { ...verified, replicas: await Promise.all(verified.replicas.map(located)) };
}
