import { getServerSettings } from "../../jetstream/accounts/server-settings.ts";
import type { SiteServer } from "../../jetstream/accounts/site.ts";
import { formatBytes, groupDigits } from "../../text/text.ts";
import { formatSeconds } from "../../time/duration.ts";
import type { SiteWarning } from "./site-plan.ts";

interface Limit {
  /** As a configuration file names it. */
  readonly name: string;
  /** Undefined if the server does not tell. */
  readonly of: (server: SiteServer) => number | undefined;
  readonly text: (value: number) => string;
  /** Without the setting, a server takes a share of what is free, which differs at each start. */
  readonly isSpace?: boolean;
}

const unlessZero = (value: number | undefined): number => (value && value > 0 ? value : Number.POSITIVE_INFINITY);

function ofJetStream(name: string, field = name, text = groupDigits): Limit {
  return {
    name,
    text,
    of: (one) => (one.jetstream ? unlessZero(getServerSettings(one).jetstream?.limits?.[field]) : undefined),
  };
}

const limits: readonly Limit[] = [
  { name: "max_payload", of: (one) => getServerSettings(one).max_payload, text: formatBytes },
  { name: "max_pending", of: (one) => getServerSettings(one).max_pending, text: formatBytes },
  { name: "max_control_line", of: (one) => getServerSettings(one).max_control_line, text: formatBytes },
  { name: "max_connections", of: (one) => unlessZero(getServerSettings(one).max_connections), text: groupDigits },
  { name: "max_subscriptions", of: (one) => unlessZero(getServerSettings(one).max_subscriptions), text: groupDigits },
  { name: "max_file_store", of: ({ jetstream }) => jetstream?.maxStorage, text: formatBytes, isSpace: true },
  { name: "max_memory_store", of: ({ jetstream }) => jetstream?.maxMemory, text: formatBytes, isSpace: true },
  ofJetStream("max_ack_pending"),
  ofJetStream("max_request_batch"),
  ofJetStream("max_ha_assets"),
  ofJetStream("duplicate_window", "max_duplicate_window", (ns) => formatSeconds(ns / 1e9)),
];

/** Nobody chose a size that is not round. One in 800 of the others is round by chance, so it takes two to tell. */
const isRound = (bytes: number): boolean => bytes % 2 ** 20 === 0 || bytes % 100_000 === 0;

/**
 * What the new servers allow less than the old ones did. A server is compared with the one of its name, or else with
 * the strictest of its domain. Pure.
 */
export function loweredLimits(before: readonly SiteServer[], now: readonly SiteServer[]): SiteWarning[] {
  const found = now.flatMap((server) => {
    const ofDomain = before.filter(({ domain }) => domain === server.domain);
    const namesakes = ofDomain.filter(({ name }) => name === server.name);
    const old = namesakes.length > 0 ? namesakes : ofDomain;
    const texts = limits.flatMap(({ name, of, text, isSpace }) => {
      const values = old.flatMap((one) => of(one) ?? []);
      const was = Math.min(...values);
      const is = of(server);
      if (values.length === 0 || is === undefined || is >= was) return [];
      if (isSpace && !(isRound(is) && isRound(was)) && is > was / 2) return [];
      return `${name} is ${text(is)}, but was ${Number.isFinite(was) ? text(was) : "unlimited"} on the original site`;
    });
    const hasTls = (one: SiteServer): boolean => getServerSettings(one).tls_required === true;
    if (old.length > 0 && old.every(hasTls) && !hasTls(server))
      texts.push("TLS is not required for clients, but was required on the original site");
    return texts.map((text) => ({ name: server.name, text }));
  });
  return [...Map.groupBy(found, ({ text }) => text)].map(([text, own]) => ({
    about: own.map(({ name }) => name),
    text,
  }));
}
