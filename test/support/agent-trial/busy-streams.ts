import { setTimeout as sleep } from "node:timers/promises";
import type { Session } from "../../../src/jetstream/session.ts";
import { createStream } from "../stream-setup.ts";
import type { Dice } from "../trials/dice.ts";

const configs = [
  { name: "ORDERS", subjects: ["orders.>"] },
  { name: "USERS", subjects: ["users.>"], max_msgs_per_subject: 3 },
  { name: "LOG", subjects: ["log.>"], max_msgs: 2_000 },
] as const;
export const streamNames: readonly string[] = configs.map(({ name }) => name);

const answerMs = 5_000;

/** Publishes, deletes and purges at random, whatever happens to the server. */
export class BusyStreams {
  readonly #session: () => Session;
  readonly #dice: Dice;
  #isPaused = false;
  #isOver = false;
  readonly #steps = new Map<string, Promise<void>>();
  readonly #loops: Promise<unknown>;
  #sent = 0;

  /** `session`: the present one. */
  constructor(session: () => Session, dice: Dice) {
    this.#session = session;
    this.#dice = dice;
    this.#loops = Promise.all(streamNames.map((name) => this.#run(name)));
  }

  static async create({ api }: Session, name: string): Promise<void> {
    await createStream(api.connection, configs.find((one) => one.name === name) ?? { name });
  }

  /** Resolves when nothing changes any more. */
  async pause(): Promise<void> {
    this.#isPaused = true;
    await Promise.all(this.#steps.values());
  }

  resume(): void {
    this.#isPaused = false;
  }

  /** The last message is acknowledged, so all are stored. */
  async publish(stream: string, count: number): Promise<void> {
    const { connection } = this.#session().api;
    const payload = Buffer.alloc(this.#dice.between(0, 2_000), this.#sent++);
    const subject = (): string => `${stream.toLowerCase()}.${this.#dice.between(1, 20)}`;
    for (let left = count; left > 1; left--) connection.publish(subject(), payload);
    await connection.request(subject(), payload, { timeout: answerMs });
  }

  async end(): Promise<void> {
    this.#isOver = true;
    await this.#loops;
  }

  async #run(stream: string): Promise<void> {
    while (!this.#isOver) {
      if (!this.#isPaused) {
        // The server may be down.
        const step = this.#change(stream).catch(() => {});
        this.#steps.set(stream, step);
        await step;
      }
      await sleep(this.#dice.between(10, 300));
    }
  }

  async #change(stream: string): Promise<void> {
    const { api } = this.#session();
    await this.publish(stream, this.#dice.between(1, 200));
    // Deletions in LOG are accidents, which the trial stages itself.
    if (stream === "LOG") return;
    if (this.#dice.chance(20)) {
      const { first_seq: first, last_seq: last } = (await api.streamInfo(stream)).state;
      await api.request(`STREAM.MSG.DELETE.${stream}`, { seq: this.#dice.between(first, last) });
    }
    if (this.#dice.chance(10)) {
      const filter = `${stream.toLowerCase()}.${this.#dice.between(1, 20)}`;
      await api.request(`STREAM.PURGE.${stream}`, this.#dice.chance(50) ? { filter } : { keep: 10 });
    }
  }
}
