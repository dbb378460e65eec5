import { RelightError } from "../../errors.ts";
import { Kernels } from "../kernels/kernels.ts";
import { type Description, describeState, encodeNatsarcHead } from "../natsarc/encode-natsarc.ts";
import { decodeEntryHead, maxHeadBytes, natsarcMagic } from "../natsarc/entry-head.ts";
import { decodeStateJson } from "../natsarc/natsarc-json.ts";
import { S2Decoder } from "../s2/s2-decoder.ts";
import { S2Encoder } from "../s2/s2-encoder.ts";
import { Window } from "../window.ts";
import { formatOfMagic } from "./format-of-magic.ts";

/** As small as blocks of messages: see V2Writer. */
const blockSize = 64 * 1024;

/**
 * Adds consumers to a v2 archive without any while its compressed bytes pass through. Only the blocks up to
 * `state.json` are written again.
 */
export class ConsumerInserter {
  readonly #consumers: readonly Description[];
  readonly #kernels = Kernels.create();
  readonly #window = new Window(this.#kernels);
  readonly #decoder = new S2Decoder(this.#window);
  #done = false;

  constructor(consumers: readonly Description[]) {
    this.#consumers = consumers;
  }

  /**
   * Takes the next bytes and returns their replacement, which may contain views of them. Throws ARCHIVE_DAMAGED, and
   * SNAPSHOT_UNSUPPORTED for a v1 archive.
   */
  push(bytes: Uint8Array): readonly Uint8Array[] {
    if (this.#done) return [bytes];
    for (let at = 0; at < bytes.length;) {
      at += this.#decoder.push(bytes.subarray(at));
      const head = this.#window.length > 0 ? this.#newHead() : undefined;
      if (head === undefined) continue;
      this.#done = true;
      const encoder = new S2Encoder(this.#kernels, { blockSize, compress: false });
      const rest = this.#window.slice(0, this.#window.length).slice();
      return [...encoder.push(head), ...encoder.push(rest), ...encoder.end(), bytes.subarray(at)];
    }
    return [];
  }

  /** Returns the new head with the consumers, once the old one is complete and removed from the input. */
  #newHead(): Uint8Array | undefined {
    const window = this.#window;
    const magic = natsarcMagic.length;
    if (window.length < magic) return undefined;
    if (formatOfMagic(window.slice(0, magic)) === "v1") {
      throw new RelightError("SNAPSHOT_UNSUPPORTED", "consumers can only be added to v2 archives", {
        context: { format: "v1" },
      });
    }
    const entry = decodeEntryHead(window.slice(magic, Math.min(maxHeadBytes, window.length - magic)));
    if (entry === undefined) return undefined;
    const body = magic + entry.headBytes + entry.nameBytes;
    if (window.length < body + entry.payloadBytes) return undefined;
    const state = decodeStateJson(window.slice(body, entry.payloadBytes));
    window.consume(body + entry.payloadBytes);
    return encodeNatsarcHead([describeState({ ...state, consumer_count: this.#consumers.length }), ...this.#consumers]);
  }
}
