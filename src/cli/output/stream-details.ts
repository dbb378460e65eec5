import stringWidth from "fast-string-width";
import type { StreamConfig, StreamInfo, StreamState } from "../../jetstream/api-types.ts";
import { capitalized, formatBytes, groupDigits, timeText } from "../../text/text.ts";
import { formatDuration } from "../../time/duration.ts";
import { cellText, terminalWidth } from "./print-text.ts";
import { wrapWords } from "./wrap-text.ts";

export type Row = readonly [label: string, value: string];

/** A stream's configuration and state as text. */
export function renderStreamInfo(info: StreamInfo): string {
  const sections: [string, Row[]][] = [
    ["Configuration", configRows(info.config)],
    ["State", stateRows(info.state)],
  ];
  // A standalone server reports a cluster without a name.
  if (info.cluster?.name) {
    const { cluster } = info;
    const rows: Row[] = [
      ["Name", cluster.name ?? ""],
      ["Leader", cluster.leader ?? "none"],
      ...(cluster.replicas ?? []).map((replica): Row => {
        if (replica.offline) return ["Replica", `${replica.name}, offline`];
        const state = replica.current ? "current" : `outdated, ${replica.lag ?? 0} operations behind`;
        return ["Replica", `${replica.name}, ${state}`];
      }),
    ];
    sections.push(["Cluster", rows.filter(([, value]) => value !== "")]);
  }
  return renderSections(`Information for Stream ${info.config.name} created ${timeText(info.created)}`, sections);
}

/** A title and sections of rows, with the labels aligned. */
export function renderSections(title: string, sections: readonly (readonly [string, readonly Row[]])[]): string {
  const shown = sections.map(([heading, rows]) => [heading, rows.map((row) => row.map(cellText))] as const);
  const widths = shown.flatMap(([, rows]) => rows.map(([label = ""]) => stringWidth(label)));
  const columns = terminalWidth();
  // Very long labels, such as subjects, are not aligned: they would leave no room for the values.
  const width = widths.reduce((most, one) => (one > most && one <= columns / 2 ? one : most), 0);
  const lines = [title];
  for (const [heading, rows] of shown) {
    lines.push("", `${heading}:`, "");
    for (const [label = "", value = ""] of rows) {
      const start = `  ${" ".repeat(Math.max(0, width - stringWidth(label)))}${label}: `;
      lines.push(start + wrapWords(value, columns - width - 4).join(`\n${" ".repeat(width + 4)}`));
    }
  }
  return `${lines.join("\n")}\n`;
}

const limit = (value: number | undefined, format: (value: number) => string): string =>
  value === undefined || value <= 0 ? "unlimited" : format(value);

const known = new Set(
  "name description subjects retention storage num_replicas discard max_msgs max_msgs_per_subject max_bytes max_age max_msg_size max_consumers duplicate_window first_seq mirror sources placement compression metadata no_ack sealed deny_delete deny_purge allow_rollup_hdrs allow_direct mirror_direct allow_msg_ttl".split(
    " ",
  ),
);

export function configRows(config: StreamConfig): Row[] {
  const rows: (Row | undefined)[] = [
    config.description ? ["Description", config.description] : undefined,
    ["Subjects", config.subjects?.join(", ") || "none"],
    ["Replicas", String(config.num_replicas ?? 1)],
    ["Storage", capitalized(config.storage ?? "file")],
    ["Retention", capitalized(config.retention ?? "limits")],
    ["Discard Policy", capitalized(String(config.discard ?? "old"))],
    ["Maximum Messages", limit(config.max_msgs, groupDigits)],
    ["Maximum Per Subject", limit(config.max_msgs_per_subject, groupDigits)],
    ["Maximum Bytes", limit(config.max_bytes, formatBytes)],
    ["Maximum Age", config.max_age ? formatDuration(config.max_age / 1e6) : "unlimited"],
    ["Maximum Message Size", limit(config.max_msg_size, formatBytes)],
    ["Maximum Consumers", limit(config.max_consumers as number | undefined, groupDigits)],
    ["Duplicate Window", config.duplicate_window ? formatDuration(Number(config.duplicate_window) / 1e6) : "none"],
    config.first_seq ? ["First Sequence", groupDigits(config.first_seq)] : undefined,
    config.compression && config.compression !== "none" ? ["Compression", String(config.compression)] : undefined,
    config.mirror ? ["Mirror", config.mirror.name] : undefined,
    config.sources?.length ? ["Sources", config.sources.map((source) => source.name).join(", ")] : undefined,
    config.placement ? ["Placement", JSON.stringify(config.placement)] : undefined,
    config.metadata && Object.keys(config.metadata).length > 0
      ? ["Metadata", JSON.stringify(config.metadata)]
      : undefined,
  ];
  for (const flag of [
    "no_ack",
    "sealed",
    "deny_delete",
    "deny_purge",
    "allow_rollup_hdrs",
    "allow_direct",
    "allow_msg_ttl",
  ]) {
    if (config[flag] === true) rows.push([flag, "yes"]);
  }
  for (const [field, value] of Object.entries(config)) {
    // Fields of newer servers are shown as they are.
    const empty = typeof value === "object" && value !== null && Object.keys(value).length === 0;
    if (!known.has(field) && !empty && value !== false && value !== null && value !== 0 && value !== "") {
      rows.push([field, typeof value === "string" ? value : JSON.stringify(value)]);
    }
  }
  return rows.filter((row): row is Row => row !== undefined);
}

function stateRows(state: StreamState): Row[] {
  const at = (sequence: number, time: string): string =>
    groupDigits(sequence) + (time.startsWith("0001-") ? "" : ` @ ${time}`);
  return [
    ["Messages", groupDigits(state.messages)],
    ["Bytes", formatBytes(state.bytes)],
    ["First Sequence", at(state.first_seq, state.first_ts)],
    ["Last Sequence", at(state.last_seq, state.last_ts)],
    ["Deleted Messages", groupDigits(state.num_deleted ?? 0)],
    ["Active Consumers", groupDigits(state.consumer_count)],
    ...(state.num_subjects ? [["Number of Subjects", groupDigits(state.num_subjects)] as const] : []),
  ];
}
