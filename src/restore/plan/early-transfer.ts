import { isDeepStrictEqual } from "node:util";
import type { ConversionSpec } from "../../archive/convert/convert-protocol.ts";
import { RelightError } from "../../errors.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import type { Session } from "../../jetstream/session.ts";
import { EndGate, type RunningProof } from "./end-gate.ts";
import type { ForeseenRestore } from "./foreseen-restore.ts";
import { type SendOptions, sendArchive } from "./send-archive.ts";

/** What an early transfer sends, and for which plan. */
export interface Planned {
  readonly foreseen: ForeseenRestore;
  /** Undefined: send the archive unchanged. */
  readonly conversion: ConversionSpec | undefined;
  readonly local: boolean;
}

/**
 * A transfer that starts while its archive is still being verified. A server only creates the stream once it has the
 * end of a v1 archive, which is held back until {@link finish}. A cluster reserves the name at once, so it gets no
 * request before that.
 */
export class EarlyTransfer {
  /** Ms since 1970. */
  readonly started = Date.now();
  readonly local: boolean;
  readonly #planned: Planned;
  readonly #gate: EndGate;
  readonly #config = Promise.withResolvers<StreamConfig>();
  readonly #stop = new AbortController();
  readonly #sent: Promise<void>;
  #failed = false;

  constructor(session: Session, planned: Planned, proof: RunningProof, options: SendOptions) {
    const { stored, plan } = planned.foreseen;
    this.#planned = planned;
    this.local = planned.local;
    this.#gate = new EndGate(proof);
    this.#config.promise.catch(() => {});
    if (isStandalone(session.api)) this.#config.resolve(plan.config);
    const signal = options.signal ? AbortSignal.any([options.signal, this.#stop.signal]) : this.#stop.signal;
    this.#sent = sendArchive(
      session,
      { ...stored, ...planned, stream: plan.stream, config: this.#config.promise },
      { ...options, signal, gate: this.#gate },
    );
    this.#sent.catch(() => {
      this.#failed = true;
    });
  }

  /** Whether this transfer still fits the final plan, and has not failed. */
  fits({ foreseen: { plan }, conversion }: Omit<Planned, "local">): boolean {
    const before = this.#planned;
    const { route, config, stream } = before.foreseen.plan;
    return (
      !this.#failed &&
      plan.action === "create" &&
      isDeepStrictEqual([plan.route, plan.config, plan.stream], [route, config, stream]) &&
      isDeepStrictEqual(comparable(conversion), comparable(before.conversion))
    );
  }

  /**
   * The archive is verified: sends the rest and waits for the stream. `config`: for a cluster. Throws what
   * `sendArchive` throws.
   */
  async finish(config: StreamConfig): Promise<void> {
    this.#gate.open();
    this.#config.resolve(config);
    await this.#sent;
  }

  /** Aborts the transfer. Without the end of the archive the server creates nothing. */
  async close(): Promise<void> {
    this.#gate.shut();
    this.#config.reject(new RelightError("CANCELLED", "the transfer is not needed"));
    this.#stop.abort();
    await this.#sent.catch(() => {});
  }
}

/**
 * True if the connected server itself has JetStream. Behind a leaf node or in another domain there may be a cluster.
 */
function isStandalone({ connection: { info }, prefix }: JetStreamApi): boolean {
  return info?.jetstream === true && !info.cluster && prefix === "$JS.API";
}

/** Without values that can differ between two calls: the compression, and the default creation time. */
const comparable = (conversion: ConversionSpec | undefined): unknown =>
  conversion && { ...conversion, compress: false, created: "" };
