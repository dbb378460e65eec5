import { SubjectPattern, subjectsOverlap } from "../../formats/subjects/subject-pattern.ts";
import { landingOf } from "../../jetstream/account-guard.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { isAllowed } from "../../jetstream/is-allowed.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import type { SubjectRule, ToldUser } from "../../jetstream/landing.ts";
import type { ServerVersion } from "../../jetstream/server-version.ts";
import { sideSubjects } from "../../jetstream/set-aside-config.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import type { DataGap } from "./loss-report.ts";

/** What a connection can do on the subjects of the streams that it restores. */
export interface SubjectAccess {
  /** The streams are in another domain or account, where the same subjects may carry other messages. */
  readonly isRemote: boolean;
  /** Undefined if the user is unrestricted, or the server does not tell. */
  readonly permissions: ToldUser["permissions"];
}

export function subjectAccessOf({ connection, prefix }: JetStreamApi): SubjectAccess {
  const { domain } = (connection.info ?? {}) as { readonly domain?: string };
  const isRemote = prefix !== "$JS.API" && prefix !== `$JS.${domain}.API`;
  return { isRemote, permissions: landingOf(connection)?.told?.permissions };
}

/** What a swap does with plain publishes: those whose publisher waits for no acknowledgement, and so never retries. */
export type PlainPublishes =
  /** The stream takes no publishes. */
  | { readonly method: "none" }
  /**
   * `store`: through a private subject, so that no subscriber receives them again. `republish`: to their own subjects.
   * With `isRemote`, only if the stream's traffic shows that its subjects reach this connection.
   */
  | { readonly method: "store" | "republish"; readonly isRemote: boolean }
  | { readonly method: "lose"; readonly reason: string };

const unrestricted: SubjectAccess = { isRemote: false, permissions: undefined };

/** `config` must have its real subjects. Pure. */
export function planPlainPublishes(
  config: StreamConfig,
  { version, access = unrestricted }: { readonly version: ServerVersion; readonly access?: SubjectAccess | undefined },
): PlainPublishes {
  const { subjects = [] } = config;
  if (!takesPublishes(config)) return { method: "none" };
  const lose = (reason: string): PlainPublishes => ({ method: "lose", reason });
  const hasTransforms = versionRules(version).restoresClosed;
  // That restore publishes the old messages to the same subjects.
  if (!hasTransforms && config.storage === "memory") return lose("the server is older than 2.10");
  const { isRemote } = access;
  const { publish, subscribe } = access.permissions ?? {};
  const unheard = subjects.find((subject) => !isWhollyAllowed(subject, subscribe));
  if (unheard !== undefined) return lose(`this user may not subscribe to "${unheard}" (see docs/permissions.md)`);
  // The private subject needs the stream's only subject transform. Each replica applies that by itself, so one that
  // lags behind the update would store other subjects than its leader.
  const hasPrivateSubject = hasTransforms && !config.subject_transform && (config.num_replicas ?? 1) === 1;
  if (hasPrivateSubject && isAllowed(sideSubjects, publish)) return { method: "store", isRemote };
  const denied = subjects.find((subject) => !isAllowed(subject, publish));
  return denied === undefined
    ? { method: "republish", isRemote }
    : lose(`this user may not publish to "${denied}" (see docs/permissions.md)`);
}

/** A server accepts a wildcard subscription that overlaps a deny rule, and silently filters the messages. */
function isWhollyAllowed(subject: string, rule: SubjectRule | null | undefined): boolean {
  const isCovered = !rule?.allow?.length || rule.allow.some((allowed) => new SubjectPattern(allowed).covers(subject));
  return isCovered && !rule?.deny?.some((denied) => subjectsOverlap(denied, subject));
}

/** For the plan. Empty if applications notice nothing but a delay. Pure. */
export function plainPublishesWarnings(plan: PlainPublishes, config: StreamConfig): readonly string[] {
  const messages = "messages published without waiting for an acknowledgement during the rebuild";
  if (plan.method === "lose") return [`${messages} will be lost, because ${plan.reason}`];
  if (plan.method === "none") return [];
  const remote = `${messages} may be lost, because ${remoteReason}. To keep them, connect to the stream's own servers`;
  const requests = config.no_ack ? ". Requests will not be repeated, so the stream will lack them" : "";
  const twice = `${messages} will be republished afterwards, so core NATS subscribers will receive them twice${requests}`;
  return [...(plan.isRemote ? [remote] : []), ...(plan.method === "republish" ? [twice] : [])];
}

export const remoteReason = "Relight is connected to another JetStream domain or account";

/** A period in which a blocked stream may have lost plain publishes. The times are in ms since 1970. Pure. */
export const swapGap = (stream: string, from: number, until: number): DataGap => ({
  stream,
  from: new Date(from).toISOString(),
  until: new Date(Math.max(from, until)).toISOString(),
  messages: null,
  isDuringSwap: true,
});

/** The gap that a killed swap has left, which began at `since` (RFC 3339). Pure. */
export const killedSwapGaps = (config: StreamConfig, since: string | undefined, now: number): readonly DataGap[] =>
  since !== undefined && takesPublishes(config) ? [swapGap(config.name, Date.parse(since), now)] : [];

const takesPublishes = ({ mirror, sealed, subjects }: StreamConfig): boolean =>
  !mirror && !sealed && Boolean(subjects?.length);
