import { RelightError } from "../../errors.ts";
import { MalformedBytes } from "../byte-reader.ts";
import { decodeConsumerState } from "../filestore/consumer-state.ts";
import { blockKey, checksumText, consumerKey, streamHashKey } from "../filestore/highway-keys.ts";
import { decodeConsumerMeta, decodeStreamMeta } from "../filestore/meta-inf.ts";
import { serverJson } from "../json/server-json.ts";
import type { Parsing } from "../window.ts";
import type { RepairedArchive, SalvageInput } from "./salvage-input.ts";
import type { SalvageKnowledge } from "./salvage-report.ts";
import type { SalvagedFile } from "./salvage-tar.ts";

/** Maximum size of a description, as in an intact archive. */
const maxDescriptionBytes = 16 * 1024 * 1024;

interface Consumer {
  meta?: Uint8Array;
  sum?: string;
  state?: Uint8Array;
  stateIsBad?: boolean;
}

const encoder = new TextEncoder();

/** The descriptions of stream and consumers in a damaged v1 archive. Each is kept if its checksum is right. */
export class SalvagedDescriptions {
  readonly #input: SalvageInput;
  readonly #knowledge: SalvageKnowledge;
  readonly #consumers = new Map<string, Consumer>();
  #meta: Uint8Array | undefined;
  #sum: string | undefined;
  #stream: string | undefined;
  #scratch = { at: 0, bytes: 0 };

  constructor(input: SalvageInput, knowledge: SalvageKnowledge) {
    this.#input = input;
    this.#knowledge = knowledge;
  }

  /** The stream's name, known after {@link begin}. */
  get stream(): string {
    if (this.#stream === undefined) throw new RelightError("INTERNAL", "the stream name is not available yet");
    return this.#stream;
  }

  useBlockKey(block: number): void {
    this.#input.window.kernels.setHighwayKey(blockKey(this.stream, block));
  }

  /** Reads a file if it is part of the stream's description, and returns whether it was. */
  *streamFile(file: SalvagedFile): Parsing<boolean> {
    if (file.name === "meta.inf") this.#meta ??= yield* this.#bytes(file);
    else if (file.name === "meta.sum") this.#sum ??= textOf(yield* this.#bytes(file));
    else return false;
    return true;
  }

  /**
   * Writes the stream's description once: the archive's own if it is intact, else the one stored next to the archive.
   */
  begin(repaired: RepairedArchive): void {
    if (this.#stream !== undefined) return;
    const own = this.#ownMeta();
    const { config, created = "1970-01-01T00:00:00Z" } = this.#knowledge;
    if (!own && !config) {
      throw new RelightError("ARCHIVE_DAMAGED", "cannot determine the stream name: meta.inf is unreadable", {
        context: { entry: "meta.inf", offset: 0 },
      });
    }
    if (!own)
      this.#input.damage({
        what: "entry is unreadable; using the stream configuration from the backup directory instead",
        entry: "meta.inf",
      });
    const meta = own?.bytes ?? encoder.encode(serverJson({ Created: created, ...config }));
    this.#stream = own?.name ?? (config?.name as string);
    repaired.file("meta.inf", meta);
    repaired.file("meta.sum", encoder.encode(this.#hash(streamHashKey(this.#stream), meta)));
  }

  #ownMeta(): { readonly name: string; readonly bytes: Uint8Array } | undefined {
    const bytes = this.#meta;
    if (!bytes) return undefined;
    try {
      const { name } = decodeStreamMeta(bytes);
      return this.#hash(streamHashKey(name), bytes) === this.#sum ? { name, bytes } : undefined;
    } catch (error) {
      if (error instanceof MalformedBytes) return undefined;
      throw error;
    }
  }

  /** Keeps a file if it belongs to a consumer. */
  *consumerFile(file: SalvagedFile): Parsing {
    const match = /^obs\/([^/]+)\/(meta\.inf|meta\.sum|o\.dat)$/.exec(file.name);
    if (!match) return;
    const name = match[1] as string;
    const files = this.#consumers.get(name) ?? {};
    this.#consumers.set(name, files);
    const offset = this.#input.window.consumedBytes;
    const bytes = yield* this.#bytes(file);
    if (match[2] === "o.dat") {
      // This file has no checksum of its own.
      if (bytes && !this.#input.isSuspect(offset, file.size) && isState(bytes)) files.state ??= bytes;
      else files.stateIsBad = true;
    } else if (!bytes) return;
    else if (match[2] === "meta.inf") files.meta ??= bytes;
    else files.sum ??= textOf(bytes) ?? "";
  }

  /** Writes the readable consumers, and returns notes about the others. */
  *endConsumers(repaired: RepairedArchive): Generator<string> {
    for (const [name, { meta, sum, state, stateIsBad }] of this.#consumers) {
      if (!meta || !isConsumer(meta) || this.#hash(consumerKey(this.stream, name), meta) !== sum) {
        this.#input.damage({ what: "consumer metadata is unreadable", entry: `obs/${name}` });
        yield `skipped consumer "${name}": unreadable metadata`;
        continue;
      }
      repaired.file(`obs/${name}/meta.inf`, meta);
      repaired.file(`obs/${name}/meta.sum`, encoder.encode(sum));
      if (state) repaired.file(`obs/${name}/o.dat`, state);
      else if (stateIsBad)
        yield `consumer "${name}" has an unreadable state and would restart according to its deliver policy`;
    }
  }

  *#bytes(file: SalvagedFile): Parsing<Uint8Array | undefined> {
    if (file.size > maxDescriptionBytes) return undefined;
    const have = yield* this.#input.upTo(file.size);
    return have === file.size ? this.#input.window.slice(0, file.size).slice() : undefined;
  }

  #hash(key: Uint8Array, content: Uint8Array): string {
    const { kernels } = this.#input.window;
    if (content.length > this.#scratch.bytes) {
      this.#scratch = { at: kernels.allocate(2 * content.length), bytes: 2 * content.length };
    }
    kernels.bytes.set(content, this.#scratch.at);
    kernels.setHighwayKey(key);
    return checksumText(kernels.highway64(this.#scratch.at, content.length));
  }
}

function textOf(bytes: Uint8Array | undefined): string | undefined {
  return bytes && new TextDecoder().decode(bytes);
}

function isState(bytes: Uint8Array): boolean {
  return decodes(() => decodeConsumerState(bytes));
}

function isConsumer(bytes: Uint8Array): boolean {
  return decodes(() => decodeConsumerMeta(bytes));
}

function decodes(decode: () => unknown): boolean {
  try {
    decode();
    return true;
  } catch (error) {
    if (error instanceof MalformedBytes) return false;
    throw error;
  }
}
