import type { Probe } from "../state/cluster-state.ts";
import { isKnown } from "../state/known.ts";

/**
 * What this watch itself saw of the servers. To act unattended, it needs more than the ledger, which knows when a
 * server was last asked but not when it died.
 */
export interface Contacts {
  /** When the last probe was taken; null: none was. RFC 3339. */
  readonly probedAt: string | null;
  readonly servers: ReadonlyMap<string, ServerContact>;
}

export interface ServerContact {
  /** The last probe in which it answered; null: it has not since the watch began. */
  readonly answeredAt: string | null;
  /** The first probe since which it has not answered in any; null: it answered in the last one. */
  readonly silentSince: string | null;
}

export const noContacts: Contacts = { probedAt: null, servers: new Map() };

/** After a gap of this length between probes, in ms, a server may have been up in between: its silence starts again. */
const blindMs = 60_000;

/**
 * Adds a probe. If it saw no servers at all, for example because the connection was lost, every silence starts again.
 * Pure.
 */
export function noteContacts(contacts: Contacts, probe: Probe): Contacts {
  const { takenAt, sight } = probe;
  if (!isKnown(sight.system)) {
    const servers = [...contacts.servers].map(([name, one]) => [name, { ...one, silentSince: null }] as const);
    return { ...contacts, servers: new Map(servers) };
  }
  const blind = contacts.probedAt === null || Date.parse(takenAt) - Date.parse(contacts.probedAt) > blindMs;
  const servers = new Map(contacts.servers);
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
