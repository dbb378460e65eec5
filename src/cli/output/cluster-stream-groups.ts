import { leaderlessText, type StreamStatus } from "../../cluster/diagnose/cluster-status.ts";
import { streamKey } from "../../cluster/state/ledger.ts";
import { type Light, worstLight } from "../../cluster/state/status-light.ts";
import { Flag } from "../../hints/flag.ts";
import { countText, groupDigits, readableTimes, shortCommaList } from "../../text/text.ts";

/** Unhealthy streams with the same state and the same reason. */
export interface StreamGroup {
  readonly light: Light;
  /** "5 streams unavailable: all replicas are on offline servers" */
  readonly summary: string;
  /** null: the streams need no action, or are only counted. */
  readonly names: string | null;
}

export type DisplayState = StreamStatus["state"] | "other";

/** In the order of the headline, worst first. */
export const stateLabels: Readonly<Record<DisplayState, string>> = {
  gone: "unavailable",
  "no-quorum": "without quorum",
  "no-leader": "without a leader",
  blocked: "blocked",
  other: "with other problems",
  leftover: "partly restored",
  unknown: "unknown",
  short: "degraded",
  healthy: "healthy",
};

/** A stream with healthy replicas can still have a problem, such as lost messages or a consumer without a leader. */
export const displayState = ({ state, light }: StreamStatus): DisplayState =>
  state === "healthy" && light !== "green" ? "other" : state;

export const reasonText = ({ reason, settled }: StreamStatus): string =>
  `${readableTimes(reason)}${settled === false ? " (changed since the first probe)" : ""}`;

/** The consumers that need attention of their own. Those of a stream that is down return with the stream. */
export const stalledConsumers = ({ state, light, leaderlessConsumers }: StreamStatus): readonly string[] =>
  light === "red" && (state === "healthy" || state === "short") ? leaderlessConsumers : [];

/** How much a summary may list. What it omits is counted, with the flag that lists it. */
export interface GroupLimits {
  readonly maxGroups: number;
  /** Per group. */
  readonly maxNames: number;
}

/** Groups the unhealthy streams, keeping their order, and names those that need action. Pure. */
export function groupStreams(streams: readonly StreamStatus[], { maxGroups, maxNames }: GroupLimits): StreamGroup[] {
  const unhealthy = streams.filter(({ light }) => light !== "green");
  const groups = [
    ...Map.groupBy(unhealthy, (stream) =>
      JSON.stringify([stream.light, stream.state, groupReason(stream, 0)]),
    ).values(),
  ];
  const omitted = groups.length > maxGroups ? groups.splice(maxGroups - 1).flat() : [];
  const namesOf = (members: readonly StreamStatus[]): string => {
    const names = namesByAccount(members.slice(0, maxNames).map(streamLabel));
    const more = members.length - maxNames;
    return more > 0 ? `${names} and ${groupDigits(more)} more (${Flag.all})` : names;
  };
  const shown = groups.flatMap((members): StreamGroup | [] => {
    const [first] = members;
    if (first === undefined) return [];
    const reason = groupReason(first, members.flatMap(stalledConsumers).length);
    return {
      light: first.light,
      summary: `${countText(members.length, "stream")} ${stateLabels[displayState(first)]}: ${reason}`,
      names: recoversWithServer(first) ? null : namesOf(members),
    };
  });
  if (omitted.length === 0) return shown;
  const summary = `${countText(omitted.length, "more stream")} with problems (list with ${Flag.all})`;
  return [...shown, { light: worstLight(omitted.map(({ light }) => light)), summary, names: null }];
}

/** The stream's reason with another count of consumers, so that streams which differ only in that count form one group. */
const groupReason = (stream: StreamStatus, consumers: number): string =>
  reasonText(stream).replace(leaderlessText(stream.leaderlessConsumers.length), leaderlessText(consumers));

/** "APP/ORDERS", or "APP/ORDERS (billing, mail)" with its stalled consumers. */
function streamLabel(stream: StreamStatus): string {
  const consumers = stalledConsumers(stream);
  return streamKey(stream.account, stream.stream) + (consumers.length > 0 ? ` (${shortCommaList(consumers, 3)})` : "");
}

/** The stream still works, and catches up without any action once its server is back. */
const recoversWithServer = ({ state, light, down, behind }: StreamStatus): boolean =>
  state === "short" && light === "yellow" && down.length > 0 && behind.length === 0;

/** The affected streams that only the ledger knows, as when there are no credentials for their account. Pure. */
export function groupUnlistedStreams(
  streams: readonly StreamStatus[],
  affectedKeys: readonly string[],
): readonly StreamGroup[] {
  const listed = new Set(streams.map(({ account, stream }) => streamKey(account, stream)));
  const keys = affectedKeys.filter((key) => !listed.has(key));
  if (keys.length === 0) return [];
  const summary = `${countText(keys.length, "stream")} in the cluster ledger not found on any reachable server`;
  return [{ light: "red", summary, names: namesByAccount(keys) }];
}

/** "APP/ORDERS" for one stream, otherwise "APP: AUDIT, ORDERS; BILLING: INVOICES". No stream or consumer has "/" in its name. */
function namesByAccount(keys: readonly string[]): string {
  if (keys.length === 1) return String(keys[0]);
  const byAccount = Map.groupBy(keys, (key) => key.slice(0, key.lastIndexOf("/")));
  return [...byAccount]
    .map(([account, own]) => `${account}: ${own.map((key) => key.slice(account.length + 1)).join(", ")}`)
    .join("; ");
}
