import { blindSpots } from "../../cluster/state/blind-spots.ts";
import type { ClusterState } from "../../cluster/state/cluster-state.ts";
import { type RepairFlags, repairSteps } from "../../cluster/verify/repair-steps.ts";
import {
  countRunSequences,
  type SequenceRun,
  type Verdict,
  type VerifiedReplica,
  type VerifiedStream,
} from "../../cluster/verify/verified-stream.ts";
import type { VerifiedCluster } from "../../cluster/verify/verify-cluster.ts";
import { Flag } from "../../hints/flag.ts";
import { countText, groupDigits, shortCommaList } from "../../text/text.ts";
import { formatSeconds } from "../../time/duration.ts";
import { notSeenLines } from "./cluster-findings.ts";
import type { StatusView } from "./cluster-status.ts";
import { paint } from "./print-text.ts";

/** Up to this many streams are all listed; of more, only those with a problem. */
const shortList = 20;
/** This many ranges of sequences are named; --json has all. */
const shownRanges = 6;

const marks: Readonly<Record<Verdict, string>> = { proven: "ok", damaged: "DAMAGED", unproven: "?" };
const colors = { proven: "green", damaged: "red", unproven: "yellow" } as const;
const rank: Readonly<Record<Verdict, number>> = { damaged: 0, unproven: 1, proven: 2 };

/** The result of a verification as text: damaged streams first, then how to repair them. */
export function renderVerified(
  { verdict, deep, streams }: VerifiedCluster,
  clusterState: ClusterState,
  view: StatusView,
  flags?: RepairFlags,
): string {
  const lines: string[] = [];
  const sorted = [...streams].sort((a, b) => rank[a.verdict] - rank[b.verdict]);
  const listed = view.all || streams.length <= shortList ? sorted : sorted.filter((one) => one.verdict !== "proven");
  const sharedReasons = groupSharedReasons(listed);
  for (const stream of listed) {
    const isShared = sharedReasons.get(stream.reason)?.includes(stream);
    lines.push(...renderStream(isShared ? { ...stream, reason: "not verified" } : stream, view));
  }
  const hidden = streams.length - listed.length;
  if (hidden > 0) lines.push(`${countText(hidden, "healthy stream")} not shown (use ${Flag.all} to list all)`);
  if (lines.length > 0) lines.push("");
  for (const [reason, group] of sharedReasons) {
    const names = shortCommaList(group.map(({ account, stream }) => `${account} > ${stream}`));
    lines.push(`Not verified: ${names}`, `  Reason: ${reason}`, "");
  }
  for (const stream of streams) {
    const steps = repairSteps(stream, clusterState, flags);
    if (steps.length === 0) continue;
    lines.push(`To repair ${stream.account} > ${stream.stream}:`);
    lines.push(...steps.map((step, index) => `  ${index + 1}. ${step}`), "");
  }
  lines.push(conclusion(verdict, deep, streams));
  lines.push(...notSeenLines(blindSpots(clusterState.later)));
  return `${lines.join("\n")}\n`;
}

/** The unverified streams that have their reason in common with another one, by reason. */
function groupSharedReasons(streams: readonly VerifiedStream[]): ReadonlyMap<string, readonly VerifiedStream[]> {
  const unverified = streams.filter(({ verdict }) => verdict === "unproven");
  return new Map([...Map.groupBy(unverified, ({ reason }) => reason)].filter(([, group]) => group.length > 1));
}

function conclusion(verdict: Verdict, deep: boolean, streams: readonly VerifiedStream[]): string {
  const count = (wanted: Verdict): number => streams.filter((stream) => stream.verdict === wanted).length;
  const parts = [
    count("damaged") > 0 ? `${countText(count("damaged"), "stream")} damaged` : "",
    count("unproven") > 0 ? `${countText(count("unproven"), "stream")} not verified` : "",
    count("proven") > 0
      ? `${countText(count("proven"), "stream")} ${deep ? "verified" : "passed the replica counter check"}`
      : "",
  ].filter((part) => part !== "");
  if (parts.length === 0) return "No streams found.";
  const summary = parts.join(", ");
  if (deep || verdict === "damaged") return `${summary}.`;
  return `${summary}. Message contents were not compared (use ${Flag.deep}).`;
}

function renderStream(stream: VerifiedStream, view: StatusView): readonly string[] {
  const { content, replicas, verdict } = stream;
  const read =
    content === null || content.messages === 0
      ? ""
      : `. ${scope(content)} in ${formatSeconds(content.tookMs / 1_000)}.`;
  const head = `${mark(verdict, view)}  ${stream.account} > ${stream.stream}: ${stream.reason}${read}`;
  // One line is enough when nothing is wrong, or when the reason is the same for all replicas.
  const sameReason = verdict === "unproven" && new Set(replicas.map(({ notRead }) => notRead)).size === 1;
  if (verdict === "proven" || sameReason) return [head];
  return [head, ...replicas.flatMap((replica) => renderReplica(replica, stream, view))];
}

function scope({ messages, sampled, firstSeq, lastSeq }: NonNullable<VerifiedStream["content"]>): string {
  const count = countText(messages, "message");
  if (sampled) return `Sampled ${count}`;
  if (firstSeq === lastSeq) return `Read ${count} (sequence ${groupDigits(firstSeq)})`;
  return `Read ${count} (sequences ${groupDigits(firstSeq)} to ${groupDigits(lastSeq)})`;
}

function renderReplica(replica: VerifiedReplica, { leader }: VerifiedStream, view: StatusView): readonly string[] {
  const { server, verdict, counted, read, counters, notRead } = replica;
  const facts = [
    counted === null ? "no counters reported" : `${countText(counted.messages, "message")} reported`,
    read === null ? "" : `${groupDigits(read)} read`,
    server === leader ? "leader" : "",
  ].filter((fact) => fact !== "");
  const ranges = [
    ["unreadable", replica.unreadable],
    ["missing", replica.missing],
    ["mismatched", replica.unlike],
  ] as const;
  return [
    `  ${mark(verdict, view)}  ${server}  ${facts.join(", ")}`,
    ...ranges.flatMap(([what, runs]) => (runs.length === 0 ? [] : [`             ${what}: ${runsText(runs)}`])),
    ...counters.map((text) => `             ${text}`),
    ...(notRead === null ? [] : [`             not read: ${notRead}`]),
  ];
}

function runsText(runs: readonly SequenceRun[]): string {
  const shown = runs.slice(0, shownRanges).map(([first, last]) => {
    return first === last ? groupDigits(first) : `${groupDigits(first)} to ${groupDigits(last)}`;
  });
  const rest =
    runs.length > shownRanges
      ? ` and ${countText(runs.length - shownRanges, "more range")} (use ${Flag.json} to list all)`
      : "";
  const count = countRunSequences(runs);
  return count === 1
    ? `sequence ${shown.join()}`
    : `${countText(count, "message")}, sequences ${shown.join(", ")}${rest}`;
}

function mark(verdict: Verdict, { color }: StatusView): string {
  return paint(colors[verdict], marks[verdict].padEnd(7), color);
}
