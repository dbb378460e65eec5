import { shellCommand } from "../../hints/shell-command.ts";
import { countText } from "../../text/text.ts";
import { allStreams, type ClusterState, type ObservedStream, type Probe, streamIn } from "../state/cluster-state.ts";
import { isKnown, knownOr } from "../state/known.ts";

/** A mirror whose content is not its origin's. */
export interface DifferingMirror {
  readonly account: string;
  readonly stream: string;
  /** "the mirror is at sequence 30, ahead of origin stream ORDERS at 20, ...". */
  readonly text: string;
}

export interface MirrorPair {
  readonly mirror: ObservedStream;
  readonly origin: ObservedStream;
}

/** The mirrors with messages whose origins are in the same account, where both have a leader. Pure. */
export function mirrorPairs(probe: Probe): readonly MirrorPair[] {
  return allStreams(probe).flatMap((mirror) => {
    const mirrored = knownOr(mirror.config, null)?.mirror;
    const origin = mirrored?.external === null ? streamIn(probe, mirror.account, mirrored.name) : undefined;
    const hasMessages = isKnown(mirror.state) && mirror.state.messages > 0;
    return origin && isKnown(origin.state) && hasMessages ? [{ mirror, origin }] : [];
  });
}

export const aheadText = (origin: string, lastSeqs: { readonly mirror: number; readonly origin: number }): string =>
  `the mirror is at sequence ${lastSeqs.mirror}, ahead of origin stream ${origin} at ${lastSeqs.origin}, and will miss ` +
  `the next ${countText(lastSeqs.mirror - lastSeqs.origin, "message")}`;

/** An upper bound on the duration of a probe, including clock skew between Relight and the servers. */
const probeMs = 60_000;

/**
 * The mirrors whose last sequence is beyond their origin's. Pure.
 *
 * A probe races with publishers: it may read the origin first, and the mirror after more messages have arrived. A
 * mirror therefore counts only if the earlier probe or the age of its last message rules that race out.
 */
export function mirrorsAhead({ earlier, later }: ClusterState, pairs = mirrorPairs(later)): readonly DifferingMirror[] {
  return pairs.flatMap(({ mirror: { account, name, state }, origin }) => {
    if (!isKnown(state) || !isKnown(origin.state) || state.lastSeq <= origin.state.lastSeq) return [];
    const before = streamIn(earlier, account, name)?.state;
    const wasAhead = before !== undefined && isKnown(before) && before.lastSeq > origin.state.lastSeq;
    const lastMessageMs = Date.parse(state.lastTime ?? "");
    const isOlderThanOriginEnd = lastMessageMs < Date.parse(origin.state.lastTime ?? "");
    const predatesProbe = isOlderThanOriginEnd || lastMessageMs < Date.parse(later.takenAt) - probeMs;
    const text = aheadText(origin.name, { mirror: state.lastSeq, origin: origin.state.lastSeq });
    return wasAhead || predatesProbe ? [{ account, stream: name, text }] : [];
  });
}

/**
 * The commands that recreate a diverged mirror, since servers cannot repair one. They start with a backup, to save the
 * messages that only the mirror has. Pure.
 */
export function remakeMirrorCommand(stream: string): string {
  const directory = `./${stream}.differing`;
  return [
    shellCommand`relight stream backup ${stream} ${directory}`,
    shellCommand`nats stream rm ${stream} --force`,
    shellCommand`nats stream add --config ${`${directory}/backup.json`}`,
  ].join(" && ");
}
