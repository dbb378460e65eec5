import { RelightError } from "../../errors.ts";
import { isStreamName } from "../../formats/directory/backup-json.ts";
import type { EditReport } from "../../formats/edit/archive-edit.ts";
import { keyFileLimits, type Obfuscator } from "../../formats/edit/obfuscator.ts";
import type { EditSpec } from "../../formats/edit/run-edit.ts";
import { SubjectMap, type SubjectRule } from "../../formats/subjects/subject-map.ts";
import { Flag } from "../../hints/flag.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { filterStreamConfig } from "../../jetstream/config-fields.ts";
import type { ServerVersion } from "../../jetstream/server-version.ts";
import { countText } from "../../text/text.ts";

/** Options of the user. */
export interface EditPlanOptions {
  readonly spec: EditSpec;
  /** Format of the new archive. Default: that of the source. */
  readonly format?: "v1" | "v2" | undefined;
  /** Leave out fields that a server of this version does not know. */
  readonly serverVersion?: ServerVersion | undefined;
  readonly rename?: string | undefined;
  readonly storage?: "file" | "memory" | undefined;
}

export interface EditPlan {
  readonly config: StreamConfig;
  readonly spec: EditSpec;
  readonly format: "v1" | "v2";
  /** Changes to the configuration, and other notes. */
  readonly notes: readonly string[];
}

/**
 * Plans an edited backup. Pure. Throws USAGE for impossible options, and if no server could restore the result.
 */
export function planEdit(
  source: { readonly config: StreamConfig; readonly format: "v1" | "v2" },
  options: EditPlanOptions,
  obfuscate?: Obfuscator,
): EditPlan {
  const notes: string[] = [];
  const format = options.format ?? source.format;
  const rules = [...(options.spec.subjectRules ?? [])];
  let config: StreamConfig = source.config;
  if (options.rename !== undefined && options.rename !== config.name) {
    if (!isStreamName(options.rename))
      throw new RelightError("USAGE", `"${options.rename}" is not a valid stream name`);
    const own = rules.length === 0 ? bucketRules(config.name, options.rename) : [];
    for (const { from, to } of own) notes.push(`subjects ${from} are renamed to ${to} to match the new bucket name`);
    rules.push(...own);
    const prefix = /^(?:KV|OBJ)_/.exec(config.name)?.[0];
    if (prefix && !options.rename.startsWith(prefix))
      notes.push(
        `clients will not recognize the renamed stream as a bucket: buckets require a ${prefix}NAME stream name and matching subjects`,
      );
    config = { ...config, name: options.rename };
  }
  if (rules.length > 0)
    config = { ...config, subjects: subjectMap(rules).renameStreamSubjects(config.subjects ?? []) as string[] };
  if (rules.length > 0) {
    const others = ["republish", "subject_transform", "sources", "mirror"].filter((field) => isSet(config[field]));
    if (others.length > 0) notes.push(`subjects were not renamed in these settings: ${others.join(", ")}`);
  }
  if (options.storage !== undefined && options.storage !== (config.storage ?? "file"))
    config = { ...config, storage: options.storage };
  if (format === "v1" && config.storage === "memory") {
    throw new RelightError("USAGE", "memory streams cannot be restored from a v1 archive", {
      hint: `Pass ${Flag.storage} file, or create a v2 archive with ${Flag.toFormat} v2 (requires nats-server 2.15 or later).`,
    });
  }
  const cut = options.spec.select !== undefined || options.spec.newest !== undefined || options.spec.renumber === true;
  config = withoutRefillingSettings(config, cut, notes);
  if (options.serverVersion) {
    const { config: known, dropped } = filterStreamConfig(config, options.serverVersion);
    config = known;
    if (dropped.length > 0)
      notes.push(
        `omitted settings that nats-server ${options.serverVersion.text} does not support: ${dropped.join(", ")}`,
      );
  }
  if (obfuscate)
    config = obfuscate.streamConfig(config as StreamConfig & { readonly [key: string]: unknown }) as StreamConfig;
  const { subjectRules: _, ...spec } = options.spec;
  return { config, format, notes, spec: rules.length > 0 ? { ...spec, subjectRules: rules } : spec };
}

function subjectMap(rules: readonly SubjectRule[]): SubjectMap {
  try {
    return new SubjectMap(rules);
  } catch (error) {
    throw new RelightError("USAGE", (error as Error).message, { cause: error });
  }
}

const isSet = (value: unknown): boolean => (Array.isArray(value) ? value.length > 0 : Boolean(value));

/** The subjects of a bucket contain its name, so a renamed bucket needs new subjects. */
export function bucketRules(from: string, to: string): SubjectRule[] {
  if (from === to) return [];
  for (const [prefix, root] of [
    ["KV_", "$KV"],
    ["OBJ_", "$O"],
  ] as const) {
    if (!from.startsWith(prefix) || !to.startsWith(prefix)) continue;
    return [{ from: `${root}.${from.slice(prefix.length)}.>`, to: `${root}.${to.slice(prefix.length)}.>` }];
  }
  return [];
}

/** Removes settings that would bring back removed messages, or delete the remaining ones. */
function withoutRefillingSettings(config: StreamConfig, cut: boolean, notes: string[]): StreamConfig {
  if (!cut) return config;
  const { mirror, sources, first_seq, ...rest } = config;
  if (mirror)
    notes.push(`the mirror setting (${mirror.name}) is omitted so that the removed messages are not copied again`);
  if (sources?.length) notes.push("the sources setting is omitted so that the removed messages are not copied again");
  if (first_seq) notes.push("first_seq is omitted because the server would delete all earlier messages");
  return rest as StreamConfig;
}

/** Notes about an edited backup. `unnoted`: how many replaced values are not in the key file. Pure. */
export function editNotes(plan: EditPlan, report: EditReport, unnoted = 0): readonly string[] {
  const { config } = plan;
  const notes = [...plan.notes];
  for (const { name, reason } of report.droppedConsumers) notes.push(`skipped consumer "${name}": ${reason}`);
  if (report.droppedPending > 0) {
    notes.push(`dropped ${countText(report.droppedPending, "unacknowledged message")}, which will not be redelivered`);
  }
  if (report.markersDropped > 0) {
    notes.push(
      `dropped ${countText(report.markersDropped, "KV delete marker")}, so older values of deleted keys may reappear`,
    );
  }
  if (unnoted > 0) {
    notes.push(
      `the key file is limited to ${keyFileLimits.values} names and header values; additional values were obfuscated but cannot be looked up`,
    );
  }
  if (report.messages === 0 && report.sourceMessages > 0)
    notes.push("no messages remain, so the backup contains an empty stream");
  const over = (limit: unknown, have: number): boolean => Number(limit ?? 0) > 0 && have > Number(limit);
  if (over(config.max_msgs, report.messages)) {
    notes.push(
      `the backup contains ${report.messages} messages but max_msgs is ${config.max_msgs}, so a restore will discard the oldest messages`,
    );
  }
  if (over(config.max_bytes, report.bytes)) {
    notes.push(`the backup exceeds max_bytes (${config.max_bytes}), so a restore will discard the oldest messages`);
  }
  const rules = plan.spec.subjectRules ?? [];
  if (rules.some(mayMerge) && Number(config.max_msgs_per_subject ?? 0) > 0) {
    notes.push(
      `max_msgs_per_subject is ${config.max_msgs_per_subject}, so a restore may discard messages from subjects that were merged`,
    );
  }
  const perSubject = plan.spec.newest?.count;
  if (perSubject !== undefined && over(config.max_msgs_per_subject, perSubject)) {
    notes.push(
      `max_msgs_per_subject is ${config.max_msgs_per_subject}, so a restore will discard messages above this limit`,
    );
  }
  return notes;
}

/** Whether a rule can map two subjects to the same one, because it drops the value of a wildcard. */
function mayMerge({ from, to }: SubjectRule): boolean {
  const wildcards = from.split(".").filter((token) => token === "*" || token === ">").length;
  const used = new Set(to.match(/\$\d+|\{\{[^}]*\}\}|(?:^|\.)>$/g) ?? []);
  return used.size < wildcards;
}
