import { isRelightError, RelightError } from "../../errors.ts";
import { Kernels } from "../kernels/kernels.ts";
import { natsarcMagic } from "../natsarc/entry-head.ts";
import { S2Decoder } from "../s2/s2-decoder.ts";
import { need, type Parsing, Window } from "../window.ts";
import type { V1Sink, V2Sink } from "./archive-sink.ts";
import { formatOfMagic } from "./format-of-magic.ts";
import { WalkContext, type WalkOptions } from "./walk-context.ts";
import { walkV1 } from "./walk-v1.ts";
import { walkV2 } from "./walk-v2.ts";

/** The sinks for both formats. The first decoded bytes decide which one is used. */
export interface ArchiveSinks {
  v1(): V1Sink;
  v2(): V2Sink;
}

/** How many zero bytes after the end of a tar are not damage: GNU tar fills up records of 20 blocks. */
const maxTarPadding = 9 * 1024;

/**
 * Reads an archive of either format while its compressed bytes arrive, and passes the content to a sink. Memory is one
 * window, whatever the archive's size. All inspecting, reading and converting of archives is based on this.
 *
 * Throws ARCHIVE_DAMAGED as soon as damage is certain (context: `entry`, `offset` in the decoded and `encodedOffset` in
 * the compressed bytes), ARCHIVE_UNSUPPORTED and SNAPSHOT_INCOMPLETE. After that, every call throws the same error.
 */
export class ArchiveWalk {
  readonly #window: Window;
  readonly #decoder: S2Decoder;
  readonly #context: WalkContext;
  readonly #sinks: ArchiveSinks;
  readonly #parser: Parsing;
  #format: "v1" | "v2" | undefined;
  #v1: V1Sink | undefined;
  #complete = false;
  #trailingZeros = 0;
  #failure: unknown;

  constructor(sinks: ArchiveSinks, kernels = Kernels.create(), options: WalkOptions = {}) {
    this.#sinks = sinks;
    this.#window = new Window(kernels);
    this.#decoder = new S2Decoder(this.#window);
    this.#context = new WalkContext(this.#window, options);
    this.#parser = this.#parse();
  }

  /** Undefined until eight bytes are decoded. */
  get format(): "v1" | "v2" | undefined {
    return this.#format;
  }

  /** True once the end of the archive was read. A server that has received this much creates the stream. */
  get complete(): boolean {
    return this.#complete;
  }

  /** Number of compressed bytes so far. */
  get encodedBytes(): number {
    return this.#decoder.encodedBytes;
  }

  get decodedBytes(): number {
    return this.#window.consumedBytes + this.#window.length;
  }

  /**
   * Number of skippable S2 chunks so far. Servers never write them. One may be an index of another tool, or a block of
   * data whose type was damaged.
   */
  get skippedChunks(): number {
    return this.#decoder.skippedChunks;
  }

  /**
   * Number of decoded bytes that the sink does not need next. A chunk with no other bytes can be skipped with {@link
   * pass}.
   */
  get unwanted(): number {
    return this.#window.unwanted;
  }

  /** Skips a chunk of `decoded` bytes, at most `unwanted`. Call it only between complete chunks. */
  pass(decoded: number): void {
    this.#guarded(() => {
      this.#window.pass(decoded);
      if (this.#parser.next().done) this.#complete = true;
    });
  }

  /** Takes the next compressed bytes, cut anywhere, and does not keep them. */
  push(bytes: Uint8Array): void {
    for (const _chunk of this.pushInSteps(bytes));
  }

  /** Like {@link push}, but yields after each S2 chunk, so that a sink can catch up. */
  *pushInSteps(bytes: Uint8Array): Generator<void> {
    let at = 0;
    do {
      this.#guarded(() => {
        if (at === bytes.length) return;
        at += this.#decoder.push(at === 0 ? bytes : bytes.subarray(at));
        this.#advance();
      });
      yield;
    } while (at < bytes.length);
  }

  /** Ends the input. Throws ARCHIVE_DAMAGED if the archive is not complete. */
  end(): void {
    this.#guarded(() => {
      this.#decoder.end();
      this.#advance();
      if (!this.#complete) throw this.#context.damaged("the archive is truncated", this.#window.length);
      if (this.#trailingZeros === 0) return;
      this.#v1?.problem({
        code: "trailing-zeros",
        severity: "note",
        count: this.#trailingZeros,
        message: `the tar archive has ${this.#trailingZeros} trailing zero bytes, so nats-server 2.12.6 to 2.14 cannot restore it`,
      });
    });
  }

  #advance(): void {
    if (this.#window.length === 0) return;
    if (!this.#complete && this.#parser.next().done) {
      this.#complete = true;
      this.#context.entry = undefined;
    }
    if (this.#complete && this.#window.length > 0) this.#trailing();
  }

  #trailing(): void {
    const rest = this.#window.slice(0, this.#window.length);
    this.#trailingZeros += rest.length;
    if (this.#format === "v2" || this.#trailingZeros > maxTarPadding || rest.some((byte) => byte !== 0)) {
      throw this.#context.damaged("unexpected data after the end of the archive");
    }
    this.#window.consume(rest.length);
  }

  *#parse(): Parsing {
    yield* need(this.#window, natsarcMagic.length);
    this.#format = formatOfMagic(this.#window.slice(0, natsarcMagic.length));
    if (this.#format === "v2") {
      yield* walkV2(this.#context, this.#sinks.v2());
    } else {
      this.#v1 = this.#sinks.v1();
      yield* walkV1(this.#context, this.#v1);
    }
  }

  #guarded(step: () => void): void {
    if (this.#failure !== undefined) throw this.#failure;
    try {
      step();
    } catch (error) {
      this.#failure = this.#located(error);
      throw this.#failure;
    }
  }

  #located(error: unknown): unknown {
    if (!isRelightError(error, "ARCHIVE_DAMAGED") || error.context.encodedOffset !== undefined) return error;
    const context = { ...error.context, encodedOffset: this.encodedBytes };
    return new RelightError("ARCHIVE_DAMAGED", error.message, { context, cause: error.cause });
  }
}
