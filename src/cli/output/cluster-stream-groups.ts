import type { StreamStatus } from "../../cluster/diagnose/cluster-status.ts";
import { streamKey } from "../../cluster/state/ledger.ts";
import type { Light } from "../../cluster/state/status-light.ts";
import { countText, readableTimes } from "../../text/text.ts";

/** Unhealthy streams with the same state and the same reason. */
export interface StreamGroup {
  readonly light: Light;
  /** "5 streams unavailable: all replicas are on offline servers" */
  readonly summary: string;
  /** null: the streams need no action. */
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

/** Groups the unhealthy streams, keeping their order. Every stream that needs action is named. Pure. */
export function groupStreams(streams: readonly StreamStatus[]): readonly StreamGroup[] {
  const unhealthy = streams.filter(({ light }) => light !== "green");
  const groups = Map.groupBy(unhealthy, (stream) => JSON.stringify([stream.light, stream.state, reasonText(stream)]));
  return [...groups.values()].flatMap((members): StreamGroup | [] => {
    const [first] = members;
    if (first === undefined) return [];
    const keys = members.map(({ account, stream }) => streamKey(account, stream));
    return {
      light: first.light,
      summary: `${countText(members.length, "stream")} ${stateLabels[displayState(first)]}: ${reasonText(first)}`,
      names: recoversWithServer(first) ? null : namesByAccount(keys),
    };
  });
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

/** "APP/ORDERS" for one stream, otherwise "APP: AUDIT, ORDERS; BILLING: INVOICES". No stream has "/" in its name. */
function namesByAccount(keys: readonly string[]): string {
  if (keys.length === 1) return String(keys[0]);
  const byAccount = Map.groupBy(keys, (key) => key.slice(0, key.lastIndexOf("/")));
  return [...byAccount]
    .map(([account, own]) => `${account}: ${own.map((key) => key.slice(account.length + 1)).join(", ")}`)
    .join("; ");
}
