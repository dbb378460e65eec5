import { blockersOf, coverageOfLoss, placedStream } from "./coverage.ts";
import type { LostStream } from "./find-lost-streams.ts";
import type { MissingServers } from "./missing-servers.ts";
import type { View } from "./view.ts";

/**
 * What the restore of a lost stream has to wait for: the leftovers of its copies are deleted, and its origins are
 * restored. If a step fails, only the streams that depend on it wait.
 */
export class RestoreOrder {
  readonly #origins: (loss: LostStream) => readonly string[];
  readonly #copies = new Map<string, string[]>();
  readonly #certain: ReadonlySet<string>;
  /** Streams whose order was asked for. If streams copy from each other in a circle, the first one does not wait. */
  readonly #asked = new Set<string>();

  constructor(certain: readonly LostStream[], origins: (loss: LostStream) => readonly string[]) {
    this.#origins = origins;
    this.#certain = new Set(certain.map(({ key }) => key));
    for (const loss of certain.filter(({ stub }) => stub)) {
      for (const origin of origins(loss)) this.#copies.set(origin, [...(this.#copies.get(origin) ?? []), loss.key]);
    }
  }

  before(loss: LostStream): readonly string[] {
    const stubs = (this.#copies.get(loss.key) ?? []).map((key) => `delete-stub:${key}`);
    const restored = this.#origins(loss).filter((key) => this.#certain.has(key) && this.#asked.has(key));
    this.#asked.add(loss.key);
    return [...stubs, ...restored.map((key) => `restore:${key}`)];
  }
}

/**
 * Whether the stream can be restored without a person. Otherwise the streams that depend on it would wait for that
 * person.
 */
export function restoresUnattended(view: View, missingServers: MissingServers, loss: LostStream): boolean {
  const coverage = coverageOfLoss(view, loss);
  if (coverage.backup === null || blockersOf(view, loss, coverage).length > 0) return false;
  const health = placedStream(view, loss, coverage);
  return health === null || !missingServers.lacks(health, [], 1);
}
