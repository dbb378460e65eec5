import stringWidth from "fast-string-width";
import type { Advice } from "../../cluster/advice/advice.ts";
import type { ClusterStatus, StreamStatus } from "../../cluster/diagnose/cluster-status.ts";
import type { ClusterState, Probe } from "../../cluster/state/cluster-state.ts";
import { isKnown, knownOr } from "../../cluster/state/known.ts";
import type { Light } from "../../cluster/state/status-light.ts";
import { Flag } from "../../hints/flag.ts";
import { suggested } from "../../hints/shell-command.ts";
import { countText, formatBytes, groupDigits, nameList, timeText } from "../../text/text.ts";
import { adviceLines } from "./cluster-advice.ts";
import { notSeenLines } from "./cluster-findings.ts";
import {
  type DisplayState,
  displayState,
  type GroupLimits,
  groupStreams,
  groupUnlistedStreams,
  reasonText,
  type StreamGroup,
  stalledConsumers,
  stateLabels,
} from "./cluster-stream-groups.ts";
import type { Column } from "./fit-columns.ts";
import { paint, terminalWidth } from "./print-text.ts";
import { shownNames } from "./shown-names.ts";
import { suggest } from "./suggest.ts";
import { renderTable } from "./table.ts";
import { wrapText } from "./wrap-text.ts";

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

/** Up to this many streams are all listed, which fits one screen; of more, only those that are not healthy. */
const shortList = 10;
/** At most this many blocked streams, and as many mirrors, get a command of their own. */
const maxHints = 20;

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

/** A summary is meant to be read on one screen, so it is wrapped in a pipe too. */
const screenWidth = 80;
/** Of 24 rows, one is left for the prompt or for the notice about the second probe. */
const screenRows = 23;

const noLimit = Number.POSITIVE_INFINITY;
const tightestLimits: GroupLimits = { maxGroups: 4, maxNames: 3 };
/** A summary uses the first of these with which it fits the screen. */
const summaryLimits: readonly GroupLimits[] = [
  ...[noLimit, 12, 6, 3].map((maxNames) => ({ maxGroups: noLimit, maxNames })),
  tightestLimits,
];

/** The state of a cluster as text: problems first, then what could not be seen, and what to do. */
export function renderClusterStatus(status: ClusterStatus, clusterState: ClusterState, view: StatusView): string {
  const { advice = null, width = terminalWidth() } = view;
  const hasManyStreams = status.streams.length > shortList;
  const hasUnhealthyStreams = status.streams.some(({ light }) => light !== "green");
  const needsSummary = (): boolean => {
    if (advice !== null || (hasManyStreams && hasUnhealthyStreams)) return true;
    return status.light !== "green" && !fitsScreen(renderTables(status, clusterState, { ...view, width: screenWidth }));
  };
  if (view.all || view.explain || !needsSummary()) return shortIds(renderTables(status, clusterState, view));
  const summaryWith = (limits: GroupLimits): string => shortIds(renderSummary(status, clusterState, view, limits));
  const summary = summaryWith(summaryLimits.find((limits) => fitsScreen(summaryWith(limits))) ?? tightestLimits);
  return Number.isFinite(width) ? summary : wrapForScreen(summary);
}

const wrapForScreen = (text: string): string => wrapText(shownNames().inText(text), screenWidth);

/** Commands are never wrapped, so a line can take several rows. */
function fitsScreen(text: string): boolean {
  const lines = wrapForScreen(text).trimEnd().split("\n");
  return lines.reduce((rows, line) => rows + Math.max(1, Math.ceil(stringWidth(line) / screenWidth)), 0) <= screenRows;
}

function renderTables(status: ClusterStatus, clusterState: ClusterState, view: StatusView): string {
  const { advice = null } = view;
  const tables = [
    `${headline(status, clusterState, view)}\n${metaLine(status, view)}\n`,
    servers(status, clusterState, view),
    ...streams(status, clusterState, view),
  ];
  const lines = [
    ...guidanceLines(status, clusterState, advice),
    ...(advice === null ? [] : [""]),
    `${asOf(clusterState)}\n`,
  ];
  return [...tables.filter((table) => table !== ""), lines.join("\n")].join("\n");
}

/** Only the problems, with similar streams grouped. One lost server fits a terminal of 80 by 24. */
function renderSummary(
  status: ClusterStatus,
  clusterState: ClusterState,
  view: StatusView,
  limits: GroupLimits,
): string {
  const { advice = null } = view;
  const causes =
    advice === null
      ? [metaLine(status, view), ...unhealthyServerLines(status, view)]
      : [`${markOf(status.light, view)}  ${advice.cause}`];
  const groups = advice === null ? groupStreams(status.streams, limits) : groupsBesideAdvice(status, advice, limits);
  const lines = [
    headline(status, clusterState, view),
    ...causes,
    ...groups.flatMap(({ light, summary, names }) => [
      `${markOf(light, view)}  ${summary}`,
      ...(names === null ? [] : [`${" ".repeat(markWidth)}  ${names}`]),
    ]),
    ...guidanceLines(status, clusterState, advice, { isCompact: true }),
    `${asOf(clusterState)} Details: ${Flag.all} or ${Flag.explain}`,
  ];
  return `${lines.join("\n")}\n`;
}

/** Advice about failed servers names only a few streams. Other advice already describes the streams that it covers. */
function groupsBesideAdvice(
  { streams: all }: ClusterStatus,
  advice: Advice,
  limits: GroupLimits,
): readonly StreamGroup[] {
  if (advice.servers.length > 0) return [...groupUnlistedStreams(all, advice.streams), ...groupStreams(all, limits)];
  const advised = new Set(advice.streams);
  return groupStreams(
    all.filter(
      (one) =>
        one.hint !== undefined || stalledConsumers(one).length > 0 || !advised.has(`${one.account}/${one.stream}`),
    ),
    limits,
  );
}

function guidanceLines(
  status: ClusterStatus,
  clusterState: ClusterState,
  advice: Advice | null,
  { isCompact = false } = {},
): readonly string[] {
  const notes = [...(isCompact ? [] : consumerNotes(status)), ...streamNotes(status), ...notSeenLines(status.notSeen)];
  if (advice !== null) return [...notes, ...adviceLines(advice, { isCompact })];
  return [...warnings(status, clusterState), ...notes, ...planLines(status, clusterState)];
}

const metaLine = ({ meta }: ClusterStatus, view: StatusView): string =>
  `${markOf(meta.light, view)}  Meta group: ${meta.reason}`;

/** Without system account credentials every server is unknown, which the blind spots report once. */
function unhealthyServerLines(status: ClusterStatus, view: StatusView): readonly string[] {
  const isBlind = status.servers.every(({ condition }) => condition === "unknown");
  return status.servers
    .filter(({ light }) => !isBlind && light !== "green")
    .map(({ light, server, reason }) => `${markOf(light, view)}  Server ${server}: ${reason}`);
}

function headline(status: ClusterStatus, { later }: ClusterState, view: StatusView): string {
  const counts = (Object.keys(stateLabels) as DisplayState[]).flatMap((state) => {
    const count = status.streams.filter((stream) => displayState(stream) === state).length;
    return count === 0 ? [] : [`${groupDigits(count)} ${stateLabels[state]}`];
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
    rest === 0 ? "" : `${healthyRest(rest, rows.length)} (list with ${Flag.all}).\n`,
  ];
}

function healthyRest(rest: number, listed: number): string {
  if (listed === 0) return `All ${countText(rest, "stream")} are healthy`;
  return `${countText(rest, "more stream")} ${rest === 1 ? "is" : "are"} healthy`;
}

function sentence(stream: StreamStatus): string {
  const works = stream.state === "healthy" || stream.state === "short";
  return `${works ? "" : `${stateLabels[stream.state].toUpperCase()}: `}${reasonText(stream)}`;
}

/** Warnings against harmful steps, for a status that has seen too little to give advice. */
function warnings(status: ClusterStatus, { later }: ClusterState): readonly string[] {
  const lines: string[] = [];
  const silent = later.servers.filter(({ answers }) => answers === false).map(({ name }) => name);
  const silentNames = silent.length > 0 ? nameList(silent) : "the offline servers";
  const hasUnavailableStreams = status.streams.some(({ state }) => state === "gone");
  // Without the system account no server is known to be silent, which does not show that all are online.
  if (hasUnavailableStreams && silent.length === 0 && isKnown(later.sight.system)) {
    lines.push(
      "The unavailable streams are not on any offline server. " +
        "Restore them from a backup or from the disk of a removed server.",
    );
  } else if (hasUnavailableStreams) {
    lines.push(
      `Keep the ${silent.length === 1 ? "disk" : "disks"} of ${silentNames} to recover the unavailable streams. ` +
        "If a server is removed or restarted with an empty store, its R1 streams can only be restored from a " +
        "backup.",
    );
  }
  if (status.streams.some(({ state }) => state === "no-quorum")) {
    lines.push(
      "Streams without quorum still have their messages on the online servers. " +
        `Restart ${silentNames} before you remove a server or scale down a stream.`,
    );
  }
  return lines;
}

const consumerNotes = (status: ClusterStatus): readonly string[] =>
  status.streams
    .filter((stream) => stalledConsumers(stream).length > 0)
    .map(
      ({ stream, leaderlessConsumers }) => `Consumers of ${stream} without a leader: ${nameList(leaderlessConsumers)}`,
    );

function streamNotes(status: ClusterStatus): readonly string[] {
  const lines: string[] = [];
  const { blocked = [], mirrors = [] } = Object.groupBy(
    status.streams.filter(({ hint }) => hint),
    ({ state }) => (state === "blocked" ? "blocked" : "mirrors"),
  );
  for (const { stream, hint = "" } of blocked.slice(0, maxHints)) lines.push(`${stream} is blocked. ${suggest(hint)}`);
  for (const { stream, hint } of mirrors.slice(0, maxHints)) {
    lines.push(
      `Mirror ${stream} may contain messages that its origin stream has lost. ` +
        "Back up and recreate the mirror (its consumers will be deleted):",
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
  return ["To see the recovery steps, run:", `  ${suggest([suggested`relight cluster plan`])}`];
}

function asOf({ earlier, later }: ClusterState): string {
  const probes = earlier === null ? "1 probe" : "2 probes";
  return `Checked at ${timeText(later.takenAt)} (${probes}).`;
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
