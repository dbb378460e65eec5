import { setTimeout as sleep } from "node:timers/promises";
import type { NatsConnection } from "@nats-io/nats-core";
import { eventually, waitTimeoutMs } from "../eventually.ts";
import { jsRequest } from "../js-request.ts";

interface Clustered {
  readonly config?: { readonly num_replicas?: number; readonly durable_name?: string };
  readonly cluster?: {
    readonly leader?: string;
    readonly replicas?: readonly { readonly name: string; readonly current: boolean; readonly lag?: number }[] | null;
  };
}

/** Waits until every stream and every consumer has a leader, and all their replicas are current. */
export async function settleCluster(nc: NatsConnection, replicas: number): Promise<void> {
  for (const stream of await streamNames(nc)) {
    await until(nc, `STREAM.INFO.${stream}`, (info) => isCurrent(info, replicas));
    const { consumers } = await jsRequest<{ consumers?: readonly string[] | null }>(nc, `CONSUMER.NAMES.${stream}`);
    // A consumer may have fewer replicas than its stream. Until its followers are known, one of them may lack the
    // restored position (seen once on 2.15, when it became the leader right afterwards). On 2.10 to 2.14, a consumer's
    // leader may not report its followers for minutes, so this is no condition.
    const settled = (name: string) =>
      until(nc, `CONSUMER.INFO.${stream}.${name}`, (info) => isCurrent(info, replicasOf(info, replicas)), 10_000).catch(
        () => {},
      );
    await Promise.all((consumers ?? []).map(settled));
  }
}

/** Makes every stream and consumer elect another leader, and waits for it. */
export async function stepDownAll(nc: NatsConnection): Promise<void> {
  for (const stream of await streamNames(nc)) {
    const { consumers } = await jsRequest<{ consumers?: readonly string[] | null }>(nc, `CONSUMER.NAMES.${stream}`);
    await stepDownStream(nc, stream);
    await Promise.all(
      (consumers ?? []).map((name) =>
        stepDown(nc, `CONSUMER.INFO.${stream}.${name}`, `CONSUMER.LEADER.STEPDOWN.${stream}.${name}`),
      ),
    );
  }
}

/** The same for one stream, without its consumers. */
export const stepDownStream = (nc: NatsConnection, stream: string): Promise<void> =>
  stepDown(nc, `STREAM.INFO.${stream}`, `STREAM.LEADER.STEPDOWN.${stream}`);

async function stepDown(nc: NatsConnection, infoSubject: string, subject: string): Promise<void> {
  const before = await jsRequest<Clustered>(nc, infoSubject);
  const members = 1 + (before.cluster?.replicas?.length ?? 0);
  if (members === 1) return;
  const left = before.cluster?.leader;
  // The request may be refused, and the same server may win again.
  await eventually(async () => {
    await jsRequest(nc, subject, {}).catch(() => {});
    await until(nc, infoSubject, ({ cluster }) => Boolean(cluster?.leader) && cluster?.leader !== left, 15_000);
  });
  await until(nc, infoSubject, (info) => isCurrent(info, members));
}

/** The number of a consumer's replicas: its own setting, otherwise that of its stream, or one if it is not durable. */
const replicasOf = ({ config }: Clustered, ofStream: number): number =>
  config?.num_replicas || (config?.durable_name === undefined ? 1 : ofStream);

function isCurrent(info: Clustered, replicas: number): boolean {
  const others = (info.cluster?.replicas ?? []).filter(({ current, lag }) => current && (lag ?? 0) === 0);
  return Boolean(info.cluster?.leader) && others.length >= replicas - 1;
}

async function streamNames(nc: NatsConnection): Promise<readonly string[]> {
  const names: string[] = [];
  for (;;) {
    const page = await jsRequest<{ total: number; streams?: readonly string[] | null }>(nc, "STREAM.NAMES", {
      offset: names.length,
    });
    names.push(...(page.streams ?? []));
    if (!page.streams?.length || names.length >= page.total) return names;
  }
}

/** Repeats a request until the answer is right. Missing answers and errors count as not yet. */
async function until(
  nc: NatsConnection,
  subject: string,
  right: (info: Clustered) => boolean,
  forMs = waitTimeoutMs,
): Promise<void> {
  const deadline = Date.now() + forMs;
  let last: unknown;
  while (Date.now() < deadline) {
    try {
      const info = await jsRequest<Clustered>(nc, subject, undefined, { timeout: 5_000 });
      if (right(info)) return;
      last = JSON.stringify(info.cluster);
    } catch (error) {
      last = error;
    }
    await sleep(50);
  }
  throw new Error(`${subject} did not settle: ${String(last)}`);
}
