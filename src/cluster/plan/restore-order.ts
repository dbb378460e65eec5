import { blockersOf, coverageOfLoss, placedStream } from "./coverage.ts";
import type { LostStream } from "./find-lost-streams.ts";
import type { MissingServers } from "./missing-servers.ts";
import type { View } from "./view.ts";

/**
 * Orders restores between copies (mirrors and streams with sources) and the origins that they copy from. An origin
 * waits until the stubs of its copies are deleted, or they would start copying from it. A copy waits until its origins
 * are restored. If a step fails, only the streams that depend on it wait.
 */
export class RestoreOrder {
  readonly #origins: (loss: LostStream) => readonly string[];
  readonly #stubCopiesByOrigin = new Map<string, string[]>();
  readonly #unattendedKeys: ReadonlySet<string>;
  /** A restore only waits for restores that were planned before it. This breaks cycles of sourcing streams. */
  readonly #plannedKeys = new Set<string>();

  /** `unattended`: the losses that can be restored without the operator. Only these can delay another restore. */
  constructor(unattended: readonly LostStream[], origins: (loss: LostStream) => readonly string[]) {
    this.#origins = origins;
    this.#unattendedKeys = new Set(unattended.map(({ key }) => key));
    for (const loss of unattended.filter(({ stub }) => stub)) {
      for (const origin of origins(loss))
        this.#stubCopiesByOrigin.set(origin, [...(this.#stubCopiesByOrigin.get(origin) ?? []), loss.key]);
    }
  }

  /** Ids of the steps that this restore waits for. Call it once per stream, origins first. */
  before(loss: LostStream): readonly string[] {
    const stubs = (this.#stubCopiesByOrigin.get(loss.key) ?? []).map((key) => `delete-stub:${key}`);
    const restored = this.#origins(loss).filter((key) => this.#unattendedKeys.has(key) && this.#plannedKeys.has(key));
    this.#plannedKeys.add(loss.key);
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
  return health === null || !missingServers.lacksHosts(health, { count: 1 });
}
