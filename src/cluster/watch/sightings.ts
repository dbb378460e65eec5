import type { Probe } from "../state/cluster-state.ts";
import { isKnown } from "../state/known.ts";

/**
 * What this watch itself saw of the servers. To act unasked, it needs more than the ledger, which knows when a server
 * was last asked but not when it died.
 */
export interface Sightings {
  /** When the last probe was taken; null: none was. RFC 3339. */
  readonly probedAt: string | null;
  readonly servers: ReadonlyMap<string, ServerSightings>;
}

export interface ServerSightings {
  /** The last probe in which it answered; null: it has not since the watch began. */
  readonly answeredAt: string | null;
  /** The first probe since which it has not answered in any; null: it answered in the last one. */
  readonly silentSince: string | null;
}

export const noSightings: Sightings = { probedAt: null, servers: new Map() };

/** After a gap of this length between probes, in ms, a server may have been up in between: its silence starts again. */
const blindMs = 60_000;

/**
 * Adds a probe. If it saw no servers at all, for example because the connection was lost, every silence starts again.
 * Pure.
 */
export function noteSightings(sightings: Sightings, probe: Probe): Sightings {
  const { takenAt, sight } = probe;
  if (!isKnown(sight.system)) {
    const servers = [...sightings.servers].map(([name, one]) => [name, { ...one, silentSince: null }] as const);
    return { ...sightings, servers: new Map(servers) };
  }
  const blind = sightings.probedAt === null || Date.parse(takenAt) - Date.parse(sightings.probedAt) > blindMs;
  const servers = new Map(sightings.servers);
  for (const { name, answers } of probe.servers) {
    const known = servers.get(name);
    const answered = isKnown(answers) && answers;
    const since = blind ? null : (known?.silentSince ?? null);
    servers.set(name, {
      answeredAt: answered ? takenAt : (known?.answeredAt ?? null),
      silentSince: answered ? null : (since ?? takenAt),
    });
  }
  return { probedAt: takenAt, servers };
}
