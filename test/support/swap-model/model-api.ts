import type { NatsConnection } from "@nats-io/nats-core";
import { RelightError } from "../../../src/errors.ts";
import type { StreamConfig, StreamInfo } from "../../../src/jetstream/api-types.ts";
import { type ConsumerList, JetStreamApi } from "../../../src/jetstream/jetstream-api.ts";
import { asideStage } from "../../../src/jetstream/set-aside-config.ts";
import { describeStream, formatTime, type ModelStream, type ModelWorld } from "./model-world.ts";

/** The outcome of a request. `lost-answer`: the server executes it, but the client sees an error. */
export type Fate = "works" | "fails" | "lost-answer";

// The errors are shared, because capturing stack traces would dominate the run time.
export const connectionLost = new RelightError("CONNECTION_LOST", "connection lost");
const notFound = new RelightError("STREAM_NOT_FOUND", "stream not found");
const denied = new RelightError("PERMISSION_DENIED", "permission denied");

interface ModelApiOptions {
  readonly refusesBlock: boolean;
  /** Runs a request when the test allows it, or fails it. */
  readonly schedule: <Answer>(what: string, carryOut: () => Answer) => Promise<Answer>;
}

/** The API of a standalone server with the model's stream, for a user who may access no other stream. */
export class ModelApi extends JetStreamApi {
  lastDeleted: ModelStream | undefined;
  readonly #world: ModelWorld;
  readonly #options: ModelApiOptions;

  constructor(world: ModelWorld, options: ModelApiOptions) {
    const rejectPublish = async () => ({
      string: () => `{"error":{"err_code":10071,"description":"wrong last sequence: ${world.stream?.last ?? 0}"}}`,
    });
    super({ info: { version: "2.15.0", jetstream: true }, request: rejectPublish } as unknown as NatsConnection);
    this.#world = world;
    this.#options = options;
  }

  get stream(): ModelStream {
    if (!this.#world.stream) throw notFound;
    return this.#world.stream;
  }

  override streamInfo(): Promise<StreamInfo> {
    return this.#options.schedule("look", () => describeStream(this.stream, this.#world.now()));
  }

  override updateStream(config: StreamConfig): Promise<StreamInfo> {
    const aside = asideStage(config);
    const stage = aside === "restored" ? "closed" : (aside ?? "open");
    return this.#options.schedule(`update to ${stage}`, () => {
      if (stage === "blocked" && this.#options.refusesBlock) throw denied;
      const { stream } = this;
      stream.wasOpen ||= stream.stage === "open";
      stream.stage = stage;
      return describeStream(stream, this.#world.now());
    });
  }

  /**
   * JetStream has no conditional delete, so no client can close the race between its last check and the deletion. The
   * model therefore deletes immediately after the preceding request, and only the response can be late or lost.
   */
  override async deleteStream(name: string): Promise<void> {
    if (name !== "S") throw denied;
    this.lastDeleted = this.#world.stream;
    this.#world.stream = undefined;
    await this.#options.schedule("response to the deletion", () => {});
  }

  override async consumers(): Promise<ConsumerList> {
    return { consumers: [], missing: [], offline: {} };
  }

  override async request<Answer>(subject: string, body?: unknown): Promise<Answer> {
    if (subject !== "STREAM.MSG.GET.S") throw denied;
    const message = this.stream.messages.find(({ seq }) => seq === (body as { seq: number }).seq);
    return { message: message && { seq: message.seq, time: formatTime(message.time) } } as Answer;
  }
}
