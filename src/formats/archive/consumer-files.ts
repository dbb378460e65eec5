import { type ConsumerState, decodeConsumerState } from "../filestore/consumer-state.ts";
import { checksumText, consumerKey } from "../filestore/highway-keys.ts";
import { type ConsumerMeta, decodeConsumerMeta } from "../filestore/meta-inf.ts";
import type { TarEntry } from "../tar/tar-reader.ts";
import type { Parsing } from "../window.ts";
import type { V1Sink } from "./archive-sink.ts";
import { decodeChecksum, type WalkContext } from "./walk-context.ts";

/** A pending message takes up to ten bytes, and servers set no limit to their number. */
const maxStateBytes = 256 * 1024 * 1024;

interface Files {
  meta?: ConsumerMeta;
  metaHash?: string;
  sum?: string;
  state?: ConsumerState;
}

/** Reads the consumers of a v1 archive from `obs/<name>/meta.inf`, `meta.sum` and `o.dat`. */
export class ConsumerFiles {
  readonly #context: WalkContext;
  readonly #consumers = new Map<string, Files>();

  constructor(context: WalkContext) {
    this.#context = context;
  }

  /** Reads an entry if it belongs to a consumer, and returns whether it did. Throws ARCHIVE_DAMAGED. */
  *file(stream: string, entry: TarEntry): Parsing<boolean> {
    const match = /^obs\/([^/]+)\/(meta\.inf|meta\.sum|o\.dat)$/.exec(entry.name);
    if (!match) return false;
    const name = match[1] as string;
    const files = this.#consumers.get(name) ?? {};
    this.#consumers.set(name, files);
    const isSecond = { "meta.inf": files.meta, "meta.sum": files.sum, "o.dat": files.state }[match[2] as string];
    if (isSecond !== undefined) throw this.#context.damaged("duplicate archive entry");
    switch (match[2]) {
      case "meta.inf":
        files.meta = yield* this.#context.description(entry.size, (bytes) => {
          const { kernels, start } = this.#context.window;
          kernels.setHighwayKey(consumerKey(stream, name));
          files.metaHash = checksumText(kernels.highway64(start, entry.size));
          return decodeConsumerMeta(bytes);
        });
        break;
      case "meta.sum":
        files.sum = yield* this.#context.description(entry.size, decodeChecksum);
        if (files.meta === undefined) throw this.#context.damaged("entry appears before meta.inf");
        if (files.sum !== files.metaHash) throw this.#context.damaged("checksum mismatch for meta.inf");
        break;
      default:
        files.state = yield* this.#context.description(entry.size, decodeConsumerState, maxStateBytes);
    }
    return true;
  }

  /** Passes the consumers to the sink, in the order of their first entries. */
  end(sink: V1Sink): void {
    for (const [name, { meta, sum, state }] of this.#consumers) {
      const entry = `obs/${name}`;
      if (meta === undefined || sum === undefined) {
        const missing = meta === undefined ? "meta.inf" : "meta.sum";
        const message = `consumer "${name}" cannot be restored because ${missing} is missing`;
        sink.problem({ code: "consumer-incomplete", severity: "fatal", entry, message });
      } else if (meta.name !== name) {
        const message = `consumer "${name}" has a different name in its metadata: "${meta.name}"`;
        sink.problem({ code: "consumer-incomplete", severity: "note", entry, message });
      }
      if (meta === undefined) continue;
      if (state === undefined) {
        const message = `consumer "${name}" has no saved state and will restart according to its deliver policy`;
        sink.problem({ code: "consumer-state", severity: "note", entry: `${entry}/o.dat`, message });
      }
      sink.consumer({
        name,
        created: meta.created,
        config: meta.config,
        state,
      });
    }
  }
}
