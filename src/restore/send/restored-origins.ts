import type { Manifest } from "../../formats/directory/manifest.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";

interface Created {
  /** RFC 3339. */
  readonly created: string | undefined;
}

type OriginalStream = Pick<Manifest, "created"> & { readonly content: Pick<Manifest["content"], "streamLastSequence"> };

/**
 * Remembers which origins are restored, and up to which sequence, so that streams that copy from them continue there.
 * nats-server 2.15 takes a restored origin for a new stream and would copy everything again; `sources.db` prevents
 * that.
 *
 * Both the origin and the copy may come from the backup or from a safety backup. A mixed pair fits together only if
 * both backups are of the same stream, which has the same creation time.
 */
export class RestoredOrigins {
  /** Last sequences of origins, for copies that come from the backup. */
  readonly restored: Map<string, number>;
  readonly #originals = new Map<string, number>();
  readonly #putBack = new Map<string, Created>();

  /** `restored`: origins that are restored already. This class adds to it. */
  constructor(restored = new Map<string, number>()) {
    this.restored = restored;
  }

  /** Last sequences of origins, for copies that are put back from their safety backups. */
  get originals(): ReadonlyMap<string, number> {
    return this.#originals;
  }

  /** This run will restore the stream. Called for all streams first, because two streams may source each other. */
  willRestore({ plan }: Pick<PreparedRestore, "plan">): void {
    this.restored.set(plan.stream, plan.expected.streamLastSequence);
  }

  /** The stream was restored, in place of `replaced`. */
  wasRestored(prepared: PreparedRestore, replaced: Created | undefined): void {
    const { plan } = prepared;
    if (isSameStream(prepared, replaced)) this.#originals.set(plan.stream, plan.expected.streamLastSequence);
  }

  /** The original stream was put back. */
  putBack(stream: string, { content, created }: OriginalStream): void {
    this.#putBack.set(stream, { created });
    this.#originals.set(stream, content.streamLastSequence);
  }

  /** The restore failed. If the original stream was put back, copies may use that one. */
  failed(prepared: PreparedRestore): void {
    const { plan } = prepared;
    const last = this.#originals.get(plan.stream);
    if (last !== undefined && isSameStream(prepared, this.#putBack.get(plan.stream)))
      this.restored.set(plan.stream, last);
    else this.restored.delete(plan.stream);
  }
}

/** Whether the backup is of the replaced stream: both have the same creation time. */
function isSameStream({ backup: { created } }: PreparedRestore, replaced: Created | undefined): boolean {
  const before = replaced?.created;
  return created !== undefined && before !== undefined && Date.parse(created) === Date.parse(before);
}
