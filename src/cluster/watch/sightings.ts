import type { Sample } from "../state/cluster-state.ts";
import { isKnown } from "../state/known.ts";

/**
 * What this watch itself saw of the servers. To act unasked, it needs more than the ledger, which knows when a server
 * was last asked but not when it died.
 */
export interface Sightings {
  /** When the last look was taken; null: none was. RFC 3339. */
  readonly lookedAt: string | null;
  readonly servers: ReadonlyMap<string, ServerSightings>;
}

export interface ServerSightings {
  /** The last look in which it answered; null: it has not since the watch began. */
  readonly answeredAt: string | null;
  /** The first look since which it has not answered in any; null: it answered in the last one. */
  readonly silentSince: string | null;
}

export const noSightings: Sightings = { lookedAt: null, servers: new Map() };

/** After a gap of this length between looks, in ms, a server may have been up in between: its silence starts again. */
export const blindMs = 60_000;

/**
 * Adds a look. If it saw no servers at all, for example because the connection was lost, every silence starts again.
 * Pure.
 */
export function noteSightings(sightings: Sightings, sample: Sample): Sightings {
  const { takenAt, sight } = sample;
  if (!isKnown(sight.system)) {
    const servers = [...sightings.servers].map(([name, one]) => [name, { ...one, silentSince: null }] as const);
    return { ...sightings, servers: new Map(servers) };
  }
  const blind = sightings.lookedAt === null || Date.parse(takenAt) - Date.parse(sightings.lookedAt) > blindMs;
  const servers = new Map(sightings.servers);
  for (const { name, answers } of sample.servers) {
    const known = servers.get(name);
    const answered = isKnown(answers) && answers;
    const since = blind ? null : (known?.silentSince ?? null);
    servers.set(name, {
      answeredAt: answered ? takenAt : (known?.answeredAt ?? null),
      silentSince: answered ? null : (since ?? takenAt),
    });
  }
  return { lookedAt: takenAt, servers };
}
