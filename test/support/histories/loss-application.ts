import assert from "node:assert/strict";
import type { NatsConnection } from "@nats-io/nats-core";
import { askLeader } from "../ask-leader.ts";
import { JsApiError, jsRequest } from "../js-request.ts";
import type { StreamFacts } from "../stream-info.ts";
import { createStream } from "../stream-setup.ts";
import type { Dice } from "../trials/dice.ts";
import type { LossLedger, OnServer } from "./loss-ledger.ts";
import { patiently, requestMs } from "./patiently.ts";
import type { Losses } from "./plan-losses.ts";
import { Writer } from "./writer.ts";

const streamNotFound = 10059;
const groups = ["a", "b", "c", "d"];
const keys = groups.flatMap((group) => Array.from({ length: 10 }, (_, index) => `${group}.${index}`));
const payloadBytes = 100;
/** What a file store adds to the subject and the payload. */
const recordBytes = 30;

function unlessGone(error: unknown): undefined {
  if (!(error instanceof JsApiError && error.errCode === streamNotFound)) throw error;
}

/** What a stream has, as the ledger takes it. */
export async function readServer(nc: NatsConnection, stream: string): Promise<OnServer> {
  const at = Date.now();
  const read = await patiently(() => askLeader(nc, stream, requestMs).catch(unlessGone));
  const messages = (read?.messages ?? []).map(({ subject, data }) => ({
    subject,
    id: data ? Number(Buffer.from(data, "base64").toString()) : undefined,
  }));
  return { messages, limits: (read?.info.config ?? {}) as OnServer["limits"], at };
}

export const removeStream = (nc: NatsConnection, stream: string): Promise<unknown> =>
  patiently(() => jsRequest(nc, `STREAM.DELETE.${stream}`, undefined, { timeout: requestMs }).catch(unlessGone));

/** The program that uses the stream of a history's losses. It tells the ledger what it writes. */
export class LossApplication {
  readonly stream: string;
  /** The keys and the subjects of the group that partial restores and purges take. */
  readonly part: { readonly key: string; readonly subject: string };
  readonly #nc: NatsConnection;
  readonly #losses: Losses;
  readonly #ledger: LossLedger;
  readonly #dice: Dice;
  readonly #prefix: string;
  #lastId = 0;

  constructor(nc: NatsConnection, losses: Losses, ledger: LossLedger, dice: Dice) {
    [this.stream, this.#prefix] = losses.kind === "bucket" ? ["KV_conf", "$KV.conf."] : ["ORDERS", "orders."];
    this.part = { key: "a.*", subject: `${this.#prefix}a.*` };
    this.#nc = nc;
    this.#losses = losses;
    this.#ledger = ledger;
    this.#dice = dice;
  }

  async create(replicas: number): Promise<void> {
    const { kind, revisions } = this.#losses;
    const bucket = { max_msgs_per_subject: revisions, allow_rollup_hdrs: true, deny_delete: true, discard: "new" };
    const config = { name: this.stream, subjects: [`${this.#prefix}>`], ...(kind === "bucket" && bucket) };
    await createStream(this.#nc, config, { replicas });
  }

  write(count: number): Promise<void> {
    return this.#publish(Array.from({ length: count }, () => this.#dice.pick(keys)));
  }

  writeDefaults(which: "some" | "all"): Promise<void> {
    return this.#publish(which === "all" ? keys : this.#dice.some(keys, this.#dice.between(3, 20)));
  }

  /** One message or key, which is far below what a backup reports. */
  async deleteOne(): Promise<void> {
    if (this.#losses.kind === "bucket") {
      const subject = this.#prefix + this.#dice.pick(keys);
      await patiently(() => this.#writer().publish(subject, Buffer.alloc(0), [["KV-Operation", "DEL"]]));
      return this.#ledger.wrote(subject);
    }
    const { state } = await this.#request<StreamFacts>("INFO");
    await this.#request("MSG.DELETE", { seq: state.last_seq, no_erase: true });
  }

  async purge(filter?: string): Promise<void> {
    await this.#request("PURGE", { filter });
  }

  /** Returns when the server has applied the limits. `max_age` empties the stream. */
  async limit({ max_msgs = -1, max_bytes = -1, max_age = 0 }: OnServer["limits"]): Promise<void> {
    const { config } = await this.#request<StreamFacts>("INFO");
    await this.#request("UPDATE", { ...config, max_msgs, max_bytes, max_age, duplicate_window: max_age });
    if (max_age === 0) return;
    await patiently(async () => assert.equal((await this.#request<StreamFacts>("INFO")).state.messages, 0));
  }

  /** One by one, so that the ids are in the order of the stream. */
  async #publish(chosen: readonly string[]): Promise<void> {
    for (const key of chosen) {
      const subject = this.#prefix + key;
      // An attempt without an answer may have been stored, so each one has its own id.
      await patiently(() => {
        const id = ++this.#lastId;
        this.#ledger.wrote(subject, {
          id,
          subject,
          bytes: recordBytes + subject.length + payloadBytes,
          at: Date.now(),
        });
        return this.#writer().publish(subject, Buffer.from(String(id).padEnd(payloadBytes)));
      });
    }
  }

  #writer(): Writer {
    return new Writer(this.#nc, this.stream);
  }

  #request<Answer>(verb: string, body?: object): Promise<Answer> {
    return patiently(() => jsRequest<Answer>(this.#nc, `STREAM.${verb}.${this.stream}`, body, { timeout: requestMs }));
  }
}
