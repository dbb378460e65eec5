import { randomBytes } from "node:crypto";
import type { NatsConnection } from "@nats-io/nats-core";
import { jsRequest } from "../js-request.ts";
import type { StreamFacts } from "../stream-info.ts";
import { createStream } from "../stream-setup.ts";
import { patiently, requestMs } from "./patiently.ts";

/** Other streams in the account of a history. */
export class Crowd {
  readonly #nc: NatsConnection;
  readonly #names: readonly string[];

  constructor(nc: NatsConnection, size: number) {
    this.#nc = nc;
    this.#names = Array.from({ length: size }, (_, index) => `CROWD${index}`);
  }

  async create(): Promise<void> {
    for (const name of this.#names) await createStream(this.#nc, { name, subjects: [name] });
  }

  /** Gives all streams 300 KB, in turns. */
  async write(): Promise<void> {
    for (let round = 0; round < 15; round++) {
      const payload = randomBytes(20_000);
      await Promise.all(this.#names.map((name) => this.#nc.request(name, payload, { timeout: 60_000 })));
    }
  }

  /** The last sequence of each. */
  async ends(): Promise<ReadonlyMap<string, number>> {
    const endOf = async (name: string): Promise<readonly [string, number]> => {
      const ask = (): Promise<StreamFacts> => jsRequest(this.#nc, `STREAM.INFO.${name}`, {}, { timeout: requestMs });
      return [name, (await patiently(ask)).state.last_seq];
    };
    return new Map(await Promise.all(this.#names.map(endOf)));
  }

  async remove(): Promise<void> {
    for (const name of this.#names) await jsRequest(this.#nc, `STREAM.DELETE.${name}`).catch(() => {});
  }
}
