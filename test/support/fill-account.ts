import type { NatsConnection } from "@nats-io/nats-core";
import { inParallel } from "../../src/system/in-parallel.ts";
import { publishAll } from "./publish.ts";
import { createConsumer, createStream } from "./stream-setup.ts";

const messagesEach = 10;

/** The name of one of the streams that {@link fillAccount} makes. */
export const smallStream = (index: number): string => `SMALL_${String(index).padStart(5, "0")}`;

/** Creates many small streams, from number `from` up to `to`. One in four has a consumer, and one in ten is empty. */
export async function fillAccount(nc: NatsConnection, { from = 0, to }: { from?: number; to: number }): Promise<void> {
  const numbers = Array.from({ length: to - from }, (_, index) => from + index);
  await inParallel(numbers, 8, async (index) => {
    const name = smallStream(index);
    await createStream(nc, { name, subjects: [`${name}.>`] });
    if (index % 4 === 0) await createConsumer(nc, name, { durable_name: "reader" });
    if (index % 10 === 9) return;
    const payload = `{"stream":"${name}","text":"${"small ".repeat(30)}"}`;
    await publishAll(
      nc,
      Array.from({ length: messagesEach }, (_, at) => ({ subject: `${name}.${at % 3}`, payload })),
    );
  });
}
