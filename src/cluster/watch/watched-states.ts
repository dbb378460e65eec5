import type { ClusterStatus, StreamStatus } from "../diagnose/cluster-status.ts";
import type { Light } from "../state/status-light.ts";

/** A server, a stream or the meta group, with its traffic light. */
export interface WatchedThing {
  readonly subject: "meta" | "server" | "stream";
  /** "n3", "APP/ORDERS"; of the meta group "meta". */
  readonly name: string;
  readonly light: Light;
  /** One sentence for a person. */
  readonly reason: string;
  /** A change of this is reported. A change of only the reason is not. */
  readonly state: string;
}

export interface WatchedChange extends Omit<WatchedThing, "state"> {
  /** null: it was not there before. */
  readonly was: Light | null;
  /** It does not exist any more. */
  readonly vanished: boolean;
}

export function watchedThings({ meta, servers, streams }: ClusterStatus): readonly WatchedThing[] {
  const { state, leader, down } = meta;
  return [
    // A new leader is reported even if all is well.
    { subject: "meta", name: "meta", light: meta.light, reason: meta.reason, state: stateOf(state, leader, down) },
    ...servers.map(({ server, light, condition, reason }): WatchedThing => {
      // Only the server's own errors tell why it is unhealthy.
      const why = condition === "unhealthy" ? reason : "";
      return { subject: "server", name: server, light, reason, state: stateOf(condition, why, []) };
    }),
    ...streams.map(ofStream),
  ];
}

function ofStream(status: StreamStatus): WatchedThing {
  const { account, stream, light, state, reason, down, behind, settled } = status;
  const thing = { subject: "stream", name: `${account}/${stream}`, light, reason } as const;
  const silent = light === "red" ? status.leaderlessConsumers : [];
  const healthy = stateOf("healthy", null, silent);
  // A busy stream often has a replica that is behind in just one probe.
  const passing = state === "short" && down.length === 0 && behind.length > 0 && settled !== true && light === "yellow";
  if (passing) return { ...thing, light: "green", state: healthy };
  return { ...thing, state: state === "healthy" ? healthy : stateOf(state, null, [...down, ...behind]) };
}

const stateOf = (state: string, detail: string | null, names: readonly string[]): string =>
  [state, detail ?? "", ...names].join(" ");

/** What changed since the probe before. Of the first probe: what is not well. Pure. */
export function watchedChanges(
  before: readonly WatchedThing[] | null,
  now: readonly WatchedThing[],
): readonly WatchedChange[] {
  const key = ({ subject, name }: WatchedThing): string => `${subject} ${name}`;
  const known = new Map((before ?? []).map((thing) => [key(thing), thing]));
  const changes = now.flatMap((thing): readonly WatchedChange[] => {
    const was = known.get(key(thing));
    known.delete(key(thing));
    if (was?.state === thing.state && was.light === thing.light) return [];
    if (before === null && thing.light === "green") return [];
    return [change(thing, was?.light ?? null, false)];
  });
  return [...changes, ...[...known.values()].map((thing) => change(thing, thing.light, true))];
}

function change({ subject, name, light, reason }: WatchedThing, was: Light | null, vanished: boolean): WatchedChange {
  return vanished
    ? { subject, name, light: "unknown", reason: "no longer exists", was, vanished }
    : { subject, name, light, reason, was, vanished };
}
