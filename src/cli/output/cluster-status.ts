import type { Advice } from "../../cluster/advice/advice.ts";
import type { ClusterStatus, StreamStatus } from "../../cluster/diagnose/cluster-status.ts";
import type { ClusterState, Probe } from "../../cluster/state/cluster-state.ts";
import { isKnown, knownOr } from "../../cluster/state/known.ts";
import type { Light } from "../../cluster/state/light.ts";
import { Flag } from "../../hints/flag.ts";
import { suggested } from "../../hints/shell-command.ts";
import { countText, formatBytes, groupDigits, nameList, readableTimes, timeText } from "../../text/text.ts";
import { formatSeconds } from "../../time/duration.ts";
import { adviceLines } from "./cluster-advice.ts";
import { notSeenLines } from "./cluster-findings.ts";
import type { Column } from "./fit-columns.ts";
import { paint, terminalWidth } from "./print-text.ts";
import { suggest } from "./suggest.ts";
import { renderTable } from "./table.ts";

export interface StatusView {
  /** Lists healthy streams however many there are. */
  readonly all: boolean;
  /** Shows the tables beside the advice. */
  readonly explain?: boolean;
  readonly advice?: Advice | null;
  readonly color: boolean;
  /** Default: the width of the terminal. */
  readonly width?: number;
}

interface MarkedRow {
  readonly light: Light;
  readonly cells: readonly string[];
}

/** Up to this many streams are all listed; of more, only those that are not healthy. */
const shortList = 20;

const serverColumns: readonly Column[] = [
  { title: "Server" },
  { title: "Version", dropOrder: 2 },
  { title: "Free", dropOrder: 1 },
  { title: "State" },
];
const streamColumns: readonly Column[] = [
  { title: "Stream" },
  { title: "R", dropOrder: 3 },
  { title: "Leader", dropOrder: 2 },
  { title: "Messages", dropOrder: 4 },
  { title: "Last Sequence", dropOrder: 1 },
  { title: "State" },
];

/** The words in front of a line, for each light. */
export const lightMarks: Readonly<Record<Light, string>> = { green: "ok", yellow: "WARN", red: "FAIL", unknown: "?" };
const markWidth = 4;
const colors = { green: "green", yellow: "yellow", red: "red", unknown: "gray" } as const;

/** The state of a cluster as text: problems first, then what could not be seen, and what to do. */
export function renderClusterStatus(status: ClusterStatus, clusterState: ClusterState, view: StatusView): string {
  const { advice = null } = view;
  const isBrief = advice !== null && !view.all && !view.explain;
  const first = headline(status, clusterState, view);
  const parts = isBrief
    ? [`${first}\n${markOf(status.light, view)}  ${advice.cause}\n`, otherStreams(status, clusterState, advice, view)]
    : [
        `${first}\n${markOf(status.meta.light, view)}  Meta group: ${status.meta.reason}\n`,
        servers(status, clusterState, view),
        ...streams(status, clusterState, view),
      ];
  const lines = [
    ...(advice === null ? warnings(status, clusterState) : []),
    ...streamNotes(status),
    ...notSeenLines(status.notSeen),
    ...(advice === null ? planLines(status, clusterState) : [...adviceLines(advice), ""]),
    `${asOf(clusterState)}${isBrief ? ` ${Flag.explain} shows more.` : ""}\n`,
  ];
  return shortIds([...parts.filter((part) => part !== ""), lines.join("\n")].join("\n"));
}

/** The streams in trouble that the advice does not speak of. */
function otherStreams(status: ClusterStatus, clusterState: ClusterState, advice: Advice, view: StatusView): string {
  const advised = new Set(advice.streams);
  const others = status.streams.filter(
    (one) => one.light !== "green" && (one.hint !== undefined || !advised.has(`${one.account}/${one.stream}`)),
  );
  return streams({ ...status, streams: others }, clusterState, view).join("");
}

function headline(status: ClusterStatus, { later }: ClusterState, view: StatusView): string {
  // A stream with healthy replicas can have other trouble: it was emptied, or its consumers deliver nothing.
  const stateOf = ({ state, light }: StreamStatus): keyof typeof words =>
    state === "healthy" && light !== "green" ? "other" : state;
  const states = [
    "gone",
    "no-quorum",
    "no-leader",
    "blocked",
    "other",
    "leftover",
    "unknown",
    "short",
    "healthy",
  ] as const;
  const counts = states.flatMap((state) => {
    const count = status.streams.filter((stream) => stateOf(stream) === state).length;
    return count === 0 ? [] : [`${groupDigits(count)} ${words[state]}`];
  });
  const incomplete = later.accounts.some(({ inventory }) => !isKnown(inventory));
  const total = `${incomplete ? "at least " : ""}${countText(status.streams.length, "stream")}`;
  const what = counts.length === 0 ? total : `${total}: ${counts.join(", ")}`;
  return `${markOf(status.light, view)}  ${clusterNames(later)}, ${what}`;
}

/** "Cluster C", "Server n1", or all clusters with JetStream that gateways join: they share the meta group. */
function clusterNames({ servers: all, sight }: Probe): string {
  if (sight.standalone) return ["Server", ...all.map(({ name }) => name)].join(" ");
  const withJetStream = all.filter(({ jetstream }) => !isKnown(jetstream) || jetstream.enabled);
  const names = [...new Set(withJetStream.map(({ cluster }) => knownOr(cluster, "")))]
    .filter((name) => name !== "")
    .sort();
  if (names.length === 0) return "Cluster";
  return `${names.length === 1 ? "Cluster" : "Clusters"} ${nameList(names)}`;
}

const words: Readonly<Record<StreamStatus["state"] | "other", string>> = {
  gone: "gone",
  "no-quorum": "without quorum",
  "no-leader": "without a leader",
  blocked: "blocked",
  leftover: "left by a restore",
  other: "in other trouble",
  unknown: "unknown",
  short: "short of a replica",
  healthy: "healthy",
};

function servers(status: ClusterStatus, { later }: ClusterState, view: StatusView): string {
  const rows = later.servers.map((server, index): MarkedRow => {
    const { light, reason } = status.servers[index] ?? { light: "unknown", reason: "" };
    const free = isKnown(server.jetstream) && server.jetstream.enabled ? server.jetstream.freeStorage : undefined;
    return {
      light,
      cells: [server.name, knownOr(server.version, ""), free === undefined ? "" : formatBytes(free), reason],
    };
  });
  // Without the system account only the names are known.
  if (later.servers.every(({ answers }) => !isKnown(answers))) return "";
  return markedTable(serverColumns, rows, view);
}

function streams(status: ClusterStatus, { later }: ClusterState, view: StatusView): string[] {
  const listed =
    view.all || status.streams.length <= shortList
      ? status.streams
      : status.streams.filter(({ light }) => light !== "green");
  const accounts = later.accounts.length > 1 || new Set(listed.map(({ account }) => account)).size > 1;
  const rows = listed.map((stream): MarkedRow => {
    const { light, account, stream: name, replicas, leader, messages, lastSeq } = stream;
    const number = (value: number | null): string => (value === null ? "?" : groupDigits(value));
    const r = replicas === null ? "?" : `R${replicas}`;
    const cells = [name, r, leader ?? "none", number(messages), number(lastSeq), sentence(stream)];
    return { light, cells: accounts ? [account, ...cells] : cells };
  });
  const header = accounts ? [{ title: "Account" }, ...streamColumns] : streamColumns;
  const rest = status.streams.length - listed.length;
  return [
    rows.length === 0 ? "" : markedTable(header, rows, view),
    rest === 0 ? "" : `${healthyRest(rest, rows.length)} (${Flag.all} lists them).\n`,
  ];
}

function healthyRest(rest: number, listed: number): string {
  if (listed === 0) return `All ${countText(rest, "stream")} are healthy`;
  return `${countText(rest, "more stream")} ${rest === 1 ? "is" : "are"} healthy`;
}

function sentence({ state, reason, settled }: StreamStatus): string {
  const works = state === "healthy" || state === "short";
  const isNew = settled === false ? " (changed since the first probe)" : "";
  return `${works ? "" : `${words[state].toUpperCase()}: `}${readableTimes(reason)}${isNew}`;
}

/** Warnings against harmful steps, for a status that has seen too little to give advice. */
function warnings(status: ClusterStatus, { later }: ClusterState): readonly string[] {
  const lines: string[] = [];
  const silent = later.servers.filter(({ answers }) => answers === false).map(({ name }) => name);
  if (status.streams.some(({ state }) => state === "gone") && silent.length === 0) {
    lines.push(
      "No missing server holds what is gone. Only a backup can bring it back, or the disk of a server that was removed.",
    );
  }
  if (status.streams.some(({ state }) => state === "gone") && silent.length > 0) {
    const disks = silent.length === 1 ? `the disk of ${silent[0]}` : `the disks of ${nameList(silent)}`;
    lines.push(
      `What is gone comes back with ${disks}. Keep ${silent.length === 1 ? "that disk" : "those disks"}: after a removal or an empty start, only backups have the R1 streams.`,
    );
  }
  if (status.streams.some(({ state }) => state === "no-quorum")) {
    lines.push(
      `Streams without quorum keep their messages on the servers that are up. Bring back ${silent.length > 0 ? nameList(silent) : "the others"} before you remove a server or scale a stream down.`,
    );
  }
  return lines;
}

function streamNotes(status: ClusterStatus): readonly string[] {
  const lines: string[] = [];
  const consumers = status.streams.filter(
    ({ light, leaderlessConsumers }) => light === "red" && leaderlessConsumers.length > 0,
  );
  for (const { stream, state, leaderlessConsumers } of consumers) {
    if (state === "healthy" || state === "short") {
      lines.push(`Consumers of ${stream} without a leader: ${nameList(leaderlessConsumers.slice(0, 10))}`);
    }
  }
  const { blocked = [], mirrors = [] } = Object.groupBy(
    status.streams.filter(({ hint }) => hint),
    ({ state }) => (state === "blocked" ? "blocked" : "mirrors"),
  );
  for (const { stream, hint = "" } of blocked.slice(0, shortList)) lines.push(`${stream} is blocked. ${suggest(hint)}`);
  for (const { stream, hint } of mirrors.slice(0, shortList)) {
    lines.push(
      `${stream} may have messages that its origin has lost. Back it up, and make it again without its consumers:`,
      `  ${hint}`,
    );
  }
  return lines;
}

/** A plan needs the system account and a cluster. */
function planLines(status: ClusterStatus, { later }: ClusterState): readonly string[] {
  const isPlanned = [status.meta, ...status.servers, ...status.streams].some(
    (one) => one.light !== "green" && !("hint" in one) && !("state" in one && one.state === "leftover"),
  );
  if (status.light === "green" || !isPlanned || !isKnown(later.sight.system) || later.sight.standalone) return [];
  return [`Next: ${suggest([suggested`relight cluster plan`])}. It shows the steps and changes nothing.`];
}

function asOf({ earlier, later }: ClusterState): string {
  const probes =
    earlier === null
      ? "one probe"
      : `two probes, ${formatSeconds((Date.parse(later.takenAt) - Date.parse(earlier.takenAt)) / 1000)} apart`;
  return `As of ${timeText(later.takenAt)}, ${probes}.`;
}

/** A table whose rows begin with a coloured mark. */
function markedTable(columns: readonly Column[], rows: readonly MarkedRow[], view: StatusView): string {
  return renderTable(
    [{ title: "" }, ...columns],
    rows.map(({ light, cells }) => [markOf(light, view), ...cells.map(shortIds)]),
    view.width ?? terminalWidth(),
  );
}

function markOf(light: Light, { color }: StatusView): string {
  return paint(colors[light], lightMarks[light].padEnd(markWidth), color);
}

/** Shortens the ids of servers without a name to the 8 characters that their logs show too. */
function shortIds(text: string): string {
  return text.replace(/\b(N[A-Z2-7]{7})[A-Z2-7]{48}\b/g, "$1");
}
