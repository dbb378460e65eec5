import assert from "node:assert/strict";
import { mkdtemp } from "node:fs/promises";
import { join } from "node:path";
import type { ConsumerInfo } from "../../src/jetstream/api-types.ts";
import type { Session } from "../../src/jetstream/session.ts";
import type { Repository } from "../../src/repository/repository.ts";
import { eventually } from "./eventually.ts";
import { jsRequest } from "./js-request.ts";
import { type RelightRun, runRelight } from "./relight-process.ts";
import { UndoScene } from "./undo-scene.ts";

/** Servers and a repository, on which the stories of consumers are played. */
export interface ConsumerStage {
  readonly session: Session;
  readonly repository: Repository;
  /** The flags that lead to both. */
  readonly flags: readonly string[];
  readonly directory: string;
  /** Whether the servers can reset a consumer. */
  readonly resets: boolean;
}

type Settings = Readonly<Record<string, unknown>>;

/** A stream of 30 messages and its backup. "ship" has done 20 of them, and "bill" 5. */
export class ConsumerScene extends UndoScene {
  readonly sent: string[] = [];
  readonly #stage: ConsumerStage;

  private constructor(name: string, stage: ConsumerStage) {
    super(name, stage.session, stage.repository);
    this.#stage = stage;
  }

  static async open(
    name: string,
    stage: ConsumerStage,
    ship: Settings = {},
    stream: Settings = {},
  ): Promise<ConsumerScene> {
    const scene = await new ConsumerScene(name, stage).create(stream);
    await scene.apply("ship", ship);
    await scene.apply("bill");
    await scene.send(30);
    await scene.consume("ship", ship.filter_subject ? 10 : 20);
    await scene.consume("bill", 5);
    await scene.backUp();
    return scene;
  }

  /** The create-or-update call of an application. */
  async apply(name: string, settings: Settings = {}): Promise<void> {
    const config = { durable_name: name, ack_policy: "explicit", ...settings };
    const request = { stream_name: this.name, config };
    await eventually(() => jsRequest(this.nc, `CONSUMER.DURABLE.CREATE.${this.name}.${name}`, request));
  }

  async delete(name: string): Promise<void> {
    await jsRequest(this.nc, `CONSUMER.DELETE.${this.name}.${name}`);
  }

  async send(count: number): Promise<void> {
    this.sent.push(...(await this.publish(count)));
  }

  info(name: string): Promise<ConsumerInfo> {
    return eventually(() => jsRequest<ConsumerInfo>(this.nc, `CONSUMER.INFO.${this.name}.${name}`));
  }

  /** Runs as on another host, and must end with this code. */
  async relight(code: number, ...words: readonly string[]): Promise<RelightRun> {
    const home = await mkdtemp(join(this.#stage.directory, "home-"));
    const run = await runRelight(home, [...words, ...this.#stage.flags]);
    assert.equal(run.code, code, run.stdout + run.stderr);
    return run;
  }

  /** The consumers of this stream for which `relight undo` prints a command. */
  async listed(): Promise<string[]> {
    const { stdout } = await this.relight(0, "undo");
    return Array.from(
      stdout.matchAll(new RegExp(`relight undo ${this.name} --consumer (\\S+)`, "g")),
      ([, name = ""]) => name,
    );
  }

  async undoShip(...more: readonly string[]): Promise<string> {
    return (await this.relight(0, "undo", this.name, "--consumer", "ship", "--yes", ...more)).stdout;
  }

  /** The messages and the other consumer are as they were, and the next backup finds nothing. */
  async assertUntouched(): Promise<void> {
    assert.deepEqual(await this.texts(), this.sent);
    assert.deepEqual(await this.consumeAll("bill", this.sent.length - 5), this.sent.slice(5));
    assert.deepEqual(await this.listed(), []);
    await this.relight(0, "backup", this.name);
    assert.deepEqual(await this.listed(), []);
  }
}

/** By what they show. */
export const consumerStories = {
  async "a successor that would repeat everything goes on where the old consumer was"(stage: ConsumerStage) {
    const scene = await ConsumerScene.open("REPEATS", stage);
    await scene.delete("ship");
    await scene.apply("ship");
    await scene.send(4);
    await scene.consume("ship", 3);
    await scene.relight(0, "backup", scene.name);
    assert.deepEqual(await scene.listed(), ["ship"]);
    const said = await scene.undoShip("--verbose");
    assert.match(
      said,
      /17 previously acknowledged messages will be skipped.*All messages that the consumer needs.*Up to 10 messages may be delivered twice/s,
    );
    assert.equal(said.includes("rebuilt"), !stage.resets);
    await scene.apply("ship");
    assert.deepEqual(await scene.consumeAll("ship", 14), scene.sent.slice(20));
    await scene.assertUntouched();
  },

  async "a successor gets the messages that it has skipped, and none twice"(stage: ConsumerStage) {
    const filter = { filter_subject: "SKIPS.a" };
    const scene = await ConsumerScene.open("SKIPS", stage, filter);
    const successor = { ...filter, deliver_policy: "new" };
    await scene.delete("ship");
    await scene.apply("ship", successor);
    await scene.send(6);
    // Earlier deliveries than its last one could fall into its first second, and would then be repeated.
    await scene.consume("ship", 1);
    assert.deepEqual(await scene.listed(), ["ship"]);
    assert.match(await scene.undoShip(), /will receive 5 missed messages[\s\S]*--keep-order/);
    await scene.apply("ship", successor);
    const got = await scene.consumeAll("ship", 7);
    assert.deepEqual(got.toSorted(), ["m21", "m23", "m25", "m27", "m29", "m33", "m35"]);
    await scene.assertUntouched();
  },

  async "a deleted consumer comes back"(stage: ConsumerStage) {
    const settings = { max_deliver: 7, description: "ships orders" };
    const scene = await ConsumerScene.open("DELETED", stage, settings);
    await scene.delete("ship");
    await scene.relight(0, "backup", scene.name);
    assert.deepEqual(await scene.listed(), ["ship"]);
    assert.match(await scene.undoShip(), /Consumer "ship" was recreated and will resume at sequence 21/);
    const { config, paused } = await scene.info("ship");
    assert.deepEqual([config.max_deliver, config.description, Boolean(paused)], [7, "ships orders", false]);
    await scene.apply("ship", settings);
    assert.deepEqual(await scene.consumeAll("ship", 10), scene.sent.slice(20));
    await scene.assertUntouched();
  },

  async "a time replays what a bad deploy has acknowledged"(stage: ConsumerStage) {
    const scene = await ConsumerScene.open("REPLAY", stage);
    assert.match(await scene.undoShip(), /Nothing to undo[\s\S]*pass --at/);
    const before = new Date().toISOString();
    await scene.consume("ship", 8);
    await scene.relight(0, "backup", scene.name);
    assert.match(await scene.undoShip("--at", before, "--verbose"), /8 messages will be redelivered/);
    assert.deepEqual(await scene.listed(), []);
    assert.deepEqual(await scene.consumeAll("ship", 10), scene.sent.slice(20));
    await scene.assertUntouched();
  },
} as const;
