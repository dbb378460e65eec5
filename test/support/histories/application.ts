import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import type { NatsConnection } from "@nats-io/nats-core";
import { askLeader, type LeaderContents } from "../ask-leader.ts";
import { JsApiError, jsRequest } from "../js-request.ts";
import { answer, fetchAvailable } from "../pull.ts";
import type { StreamFacts } from "../stream-info.ts";
import { createConsumer, createStream } from "../stream-setup.ts";
import { Dice } from "../trials/dice.ts";
import type { Change, History, Kind } from "./history.ts";
import { patiently, requestMs } from "./patiently.ts";
import { Writer } from "./writer.ts";

const store = { allow_rollup_hdrs: true, allow_direct: true, discard: "new" };
const streams: Readonly<Record<Kind, { readonly name: string } & Record<string, unknown>>> = {
  plain: { name: "PLAIN", subjects: ["s.>"] },
  bucket: { name: "KV_b", subjects: ["$KV.b.>"], max_msgs_per_subject: 1, ...store },
  objects: { name: "OBJ_b", subjects: ["$O.b.C.>", "$O.b.M.>"], ...store },
  queue: { name: "QUEUE", subjects: ["s.>"], retention: "workqueue" },
  batches: { name: "BATCHES", subjects: ["s.>"], allow_atomic: true },
};

const slowsAt: Readonly<Record<Kind, number>> = { plain: 400, bucket: 8_000, objects: 4_000, queue: 400, batches: 100 };

/** "sequence not found", "no message found". */
const alreadyGone: readonly number[] = [10043, 10057];

/** What a stream has, and the name of the leader that said so. It is empty for a single server. */
export type Read = LeaderContents & { readonly leader: string };

/** The program that uses the stream of a history. It shares no code with Relight. */
export class Application {
  readonly stream: string;
  readonly #nc: NatsConnection;
  readonly #history: History;

  constructor(nc: NatsConnection, history: History) {
    this.stream = streams[history.kind].name;
    this.#nc = nc;
    this.#history = history;
  }

  async create(): Promise<void> {
    const { kind, config, setting } = this.#history;
    const wanted = { ...streams[kind], num_replicas: setting.servers, ...config };
    // A small limit gives small block files, and they stay small without it. So little data fills several.
    await createStream(this.#nc, { ...wanted, max_bytes: 100_000 });
    await patiently(() => this.request("UPDATE", { retention: "limits", storage: "file", ...wanted }));
    if (kind === "queue") await createConsumer(this.#nc, this.stream, { durable_name: "worker", ack_wait: 3e12 });
  }

  async remove(): Promise<void> {
    await patiently(() => this.#unless([10059], this.request("DELETE")));
  }

  request<Answer>(verb: string, body?: object): Promise<Answer> {
    return jsRequest<Answer>(this.#nc, `STREAM.${verb}.${this.stream}`, body, { timeout: requestMs });
  }

  /** Waits until the stream has a leader. Returns its name, and whether all replicas have caught up. */
  leader(): Promise<{ readonly name: string; readonly isFollowed: boolean }> {
    type Group = { readonly leader?: string; readonly replicas?: readonly { current: boolean; lag?: number }[] };
    return patiently(async () => {
      const { cluster } = await this.request<{ readonly cluster?: Group }>("INFO");
      if (this.#history.setting.servers === 1) return { name: "", isFollowed: true };
      assert.ok(cluster?.leader, "the stream has no leader");
      return { name: cluster.leader, isFollowed: cluster.replicas?.every((one) => one.current && !one.lag) ?? false };
    });
  }

  /** Waits until all replicas have caught up and a server has a role. A damaged replica may never get that far. */
  async arrange(server: string, role: "leader" | "follower"): Promise<boolean> {
    for (const until = Date.now() + 15_000; Date.now() < until; await sleep(100)) {
      const { name, isFollowed } = await this.leader();
      if (!isFollowed) continue;
      if ((name === server) === (role === "leader")) return true;
      await this.request("LEADER.STEPDOWN").catch(() => {});
    }
    return false;
  }

  /** `known`: an earlier read, after which nobody has written. It is reused unless the servers changed by themselves. */
  read(known?: Read): Promise<Read> {
    return patiently(async () => {
      const { name } = await this.leader();
      if (known?.leader === name) {
        const { state } = await this.request<StreamFacts>("INFO", { deleted_details: true });
        if (isDeepStrictEqual({ ...state, consumer_count: 0 }, { ...known.info.state, consumer_count: 0 }))
          return known;
      }
      return { ...(await askLeader(this.#nc, this.stream, requestMs)), leader: name };
    });
  }

  /** A change that fails is made again. That may double a part of it, which does no harm: the leader is asked. */
  change(change: Change): Promise<void> {
    return patiently(() => this.#change(change, new Dice(change.dice), new Writer(this.#nc, this.stream)));
  }

  async #change(change: Change, dice: Dice, writer: Writer): Promise<void> {
    switch (change.do) {
      case "write":
        return await this.#write(writer, dice, change.count);
      case "heartbeat":
        for (let beat = 0; beat < change.count; beat++) await writer.publish("$KV.b.beat", this.#payload(dice));
        return;
      case "acknowledge":
        return await this.#acknowledge(dice, change.count);
      case "purge": {
        if (change.what === "all") return void (await this.request("PURGE"));
        if (this.#history.kind === "objects") return await writer.putObject(this.#object(dice), []);
        const what = change.what === "subject" ? { filter: this.#subject(dice) } : { keep: dice.between(20, 100) };
        return void (await this.request("PURGE", what));
      }
      default: {
        const { state } = await this.request<StreamFacts & { state: { deleted?: number[] } }>("INFO", {
          deleted_details: true,
        });
        const gone = new Set(state.deleted);
        const span = state.messages === 0 ? 0 : state.last_seq - state.first_seq + 1;
        const live = Array.from({ length: span }, (_, at) => state.first_seq + at).filter((seq) => !gone.has(seq));
        for (const seq of change.which === "any" ? dice.some(live, change.count) : live.slice(-change.count)) {
          await this.#unless(alreadyGone, this.request("MSG.DELETE", { seq, no_erase: change.do === "delete" }));
        }
      }
    }
  }

  async #write(writer: Writer, dice: Dice, count: number): Promise<void> {
    const { kind } = this.#history;
    const partSizes: Partial<Record<string, number>> = { objects: 4, batches: 20 };
    const part = partSizes[kind] ?? 100;
    for (let left = count; left > 0; left -= part) {
      const sizes = Array.from({ length: Math.min(part, left) }, () => dice.between(...this.#history.sizes));
      if (kind === "objects") await writer.putObject(this.#object(dice), sizes);
      else if (kind === "batches") await writer.publishBatch(sizes.map((size) => [this.#subject(dice), size]));
      else await Promise.all(sizes.map((size) => writer.publish(this.#subject(dice), randomBytes(size))));
    }
  }

  /** Most messages are acknowledged, out of order. The others stay pending. */
  async #acknowledge(dice: Dice, count: number): Promise<void> {
    const fetched = await fetchAvailable(this.#nc, this.stream, "worker", count);
    await answer(this.#nc, dice.some(fetched, Math.ceil(fetched.length * 0.9)));
  }

  /** Writes until `stop` is called, or for two minutes. Resolves when the writer is under way. */
  async keepWriting(seed: string): Promise<{ readonly writer: Writer; stop(): Promise<void> }> {
    const dice = new Dice(seed);
    const writer = new Writer(this.#nc, this.stream);
    const { kind } = this.#history;
    const hot = Array.from({ length: dice.pick([1, 3, 20]) }, () => this.#subject(dice));
    const object = this.#object(dice);
    const size = dice.pick([24, 500]);
    const write = async (round: number): Promise<void> => {
      if (kind === "objects") return await writer.putObject(object, Array(6).fill(2_000));
      if (kind === "batches") return await writer.publishBatch(Array(30).fill([dice.pick(hot), 24]));
      await writer.publish(dice.pick(hot), randomBytes(size));
      if (kind === "queue" && round % 5 === 4) await this.#acknowledge(dice, 5);
    };
    const underWay = Promise.withResolvers<void>();
    let until = Date.now() + 120_000;
    const ended = (async () => {
      for (let round = 0; Date.now() < until; round++) {
        await write(round).catch(() => sleep(50));
        if (round === 3) underWay.resolve();
        // The judge keeps and reads every message, so the writer slows down as its log grows.
        await sleep(1 + (writer.log.length / slowsAt[kind]) ** 2);
      }
      underWay.resolve();
    })();
    await underWay.promise;
    const stop = (): Promise<void> => {
      until = 0;
      return ended;
    };
    return { writer, stop };
  }

  /** All subjects of a kind have the same length. */
  #subject(dice: Dice): string {
    return this.#history.kind === "bucket" ? `$KV.b.k${dice.between(100, 499)}` : `s.${dice.between(10, 21)}`;
  }

  #object(dice: Dice): string {
    return `obj${dice.between(100, 139)}`;
  }

  #payload(dice: Dice): Buffer {
    return randomBytes(dice.between(...this.#history.sizes));
  }

  async #unless(codes: readonly number[], request: Promise<unknown>): Promise<void> {
    try {
      await request;
    } catch (error) {
      if (!(error instanceof JsApiError && codes.includes(error.errCode))) throw error;
    }
  }
}
