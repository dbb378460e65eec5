import assert from "node:assert/strict";
import { askLeader } from "../ask-leader.ts";
import { eventually } from "../eventually.ts";
import { jsRequest } from "../js-request.ts";
import { publishOne } from "../publish.ts";
import { answer, fetchMessages } from "../pull.ts";
import { readConsumer } from "../read-consumers.ts";
import type { OpenConfig } from "../stream-info.ts";
import { createConsumer, createStream } from "../stream-setup.ts";
import { onlyAccount, type Stage } from "./stage.ts";
import { contentOf, type ExpectedStream, placeOf } from "./task.ts";

/** A stream on a stage, with the consumer `reader`. */
export class StageStream {
  readonly name: string;
  readonly #stage: Stage;
  readonly #account: string;
  readonly #config: OpenConfig;

  constructor(stage: Stage, name: string, config: OpenConfig = {}, account = onlyAccount) {
    this.name = name;
    this.#stage = stage;
    this.#account = account;
    this.#config = config;
  }

  async create(): Promise<void> {
    const nc = await this.#stage.connect(this.#account);
    const config = { name: this.name, subjects: [`${this.name}.>`], ...this.#config };
    await createStream(nc, config, { replicas: this.#stage.setting.size });
    await createConsumer(nc, this.name, { durable_name: "reader" });
  }

  /** Returns the messages as `contentOf` gives them. */
  async publish(word: string, count: number): Promise<readonly string[]> {
    const nc = await this.#stage.connect(this.#account);
    const payloads = Array.from({ length: count }, (_, index) => `${word} ${index + 1}`);
    for (const payload of payloads) await publishOne(nc, { subject: `${this.name}.a`, payload });
    return payloads.map((payload) => `${this.name}.a ${payload}`);
  }

  /** Creates it with six messages, of which the consumer has acknowledged two. Returns that state. */
  async fill(): Promise<ExpectedStream> {
    await this.create();
    const unread = (await this.publish("old", 6)).slice(2);
    const nc = await this.#stage.connect(this.#account);
    await answer(nc, await fetchMessages(nc, this.name, "reader", 2));
    return await eventually(async () => {
      assert.equal((await readConsumer(nc, this.name, "reader")).ack_floor.stream_seq, 2);
      const state = await readExpected(this.#stage, this.name, `${this.name}.a`, this.#account);
      assert.equal(state.messages.length, this.#config.retention === "workqueue" ? 4 : 6);
      return { ...state, unread };
    });
  }

  async delete(): Promise<void> {
    await jsRequest(await this.#stage.connect(this.#account), `STREAM.DELETE.${this.name}`);
  }
}

/** What a stream without consumers has now. */
export async function readExpected(
  stage: Stage,
  name: string,
  subject: string,
  account = onlyAccount,
): Promise<ExpectedStream> {
  const { info, messages } = await askLeader(await stage.connect(account), name);
  // Before 2.15, a stream in memory is restored by publishing, so its messages get new times.
  const keepsTimes = info.config.storage === "file" || stage.setting.version >= "2.15";
  const places = keepsTimes ? messages.map(placeOf) : [];
  return { account, config: { ...info.config, name }, messages: messages.map(contentOf), places, subject };
}

/** The same stream with further messages, which nobody has read. */
export function withMore(stream: ExpectedStream, more: readonly string[]): ExpectedStream {
  return { ...stream, messages: [...stream.messages, ...more], unread: stream.unread && [...stream.unread, ...more] };
}
