import type { NatsConnection } from "@nats-io/nats-core";
import { publishAll } from "./publish.ts";
import { answer, fetchAvailable, fetchMessages } from "./pull.ts";
import { createConsumer } from "./stream-setup.ts";

/** The shortest one that servers accept. */
export const shortWindow = { duplicate_window: 100_000_000 };

/** Publishes "old-1" to "old-60". The consumer "worker" has finished 50, and "rare" the only one that it wants. */
export async function withBacklog(nc: NatsConnection, stream: string, prefix = stream): Promise<readonly string[]> {
  const texts = Array.from({ length: 60 }, (_, at) => `old-${at + 1}`);
  await publishAll(
    nc,
    texts.map((payload, at) => ({ subject: `${prefix}.${at === 0 ? "rare" : "usual"}`, payload })),
  );
  await createConsumer(nc, stream, { durable_name: "rare", filter_subject: `${prefix}.rare` });
  await createConsumer(nc, stream, { durable_name: "worker" });
  await answer(nc, await fetchMessages(nc, stream, "rare", 1));
  await answer(nc, await fetchMessages(nc, stream, "worker", 50));
  // The duplicate window has to pass.
  await new Promise((resolve) => setTimeout(resolve, 250));
  return texts;
}

/** Lets "worker" finish so many messages, and whatever else it gets. Returns their texts. */
export async function work(nc: NatsConnection, stream: string, count: number): Promise<readonly string[]> {
  const expected = count > 0 ? await fetchMessages(nc, stream, "worker", count) : [];
  const deliveries = [...expected, ...(await fetchAvailable(nc, stream, "worker", 100))];
  await answer(nc, deliveries);
  return deliveries.map(({ payload }) => Buffer.from(payload).toString());
}

/** The words of a suggested command, without the flags for the repository and the servers. */
export const ownWords = (command: string | null | undefined): string[] =>
  (command?.split(/ (?:-r|--repository|--server) /)[0] ?? "").split(" ").slice(1);
