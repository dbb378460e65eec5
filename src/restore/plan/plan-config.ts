import type { ArchiveFacts } from "../../formats/directory/archive-facts.ts";
import { subjectsOverlap } from "../../formats/subjects/subject-pattern.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { comparedStream, differingFields } from "../../jetstream/compared-config.ts";
import { filterStreamConfig } from "../../jetstream/config-fields.ts";
import { withoutAside } from "../../jetstream/set-aside-config.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import { applyPlacement } from "./apply-placement.ts";
import { adaptConfig } from "./config-faults.ts";
import { limitChanges } from "./limit-changes.ts";
import type { RestoreOptions, RestoreSource, RestoreTarget } from "./restore-plan.ts";

/** A configuration, and facts about the messages of its stream. */
interface ConfigSource extends Pick<RestoreSource, "config"> {
  readonly facts: Pick<ArchiveFacts, "messages" | "firstSequence" | "streamLastSequence">;
}

export const renameChange = (from: string, to: string): string => `renamed from ${from} to ${to}`;

/** Returns the configuration to send, and adds its differences from the backup to `changes`. */
export function planConfig(
  source: ConfigSource,
  target: RestoreTarget,
  options: RestoreOptions,
  { changes, warnings }: { readonly changes: string[]; readonly warnings: string[] },
): StreamConfig {
  const rules = versionRules(target.version);
  const filtered = filterStreamConfig(options.config ?? withoutAside(source.config), target.version);
  const config: Record<string, unknown> = { ...filtered.config };
  if (options.config) {
    const fields = differingFields(comparedStream(source.config), comparedStream(options.config));
    if (fields.length > 0) changes.push(`the specified configuration overrides these settings: ${fields.join(", ")}`);
  }
  for (const field of filtered.dropped) {
    changes.push(`${field}: removed (not supported by nats-server ${target.version.text})`);
  }
  applyPlacement(config, options, changes);
  if (options.storage !== undefined && options.storage !== (config.storage ?? "file")) {
    changes.push(`storage: ${config.storage ?? "file"} → ${options.storage}`);
    config.storage = options.storage;
  }
  rename(config, target, options, { changes, warnings });
  changes.push(...limitChanges(config as StreamConfig, options.limits));
  Object.assign(config, options.limits);
  if (options.liftMaxAge && Number(config.max_age ?? 0) > 0) {
    changes.push("max_age: removed");
    config.max_age = 0;
  }
  const limits = config.consumer_limits as { readonly inactive_threshold?: number } | undefined;
  if (options.liftInactiveThreshold && limits?.inactive_threshold) {
    const { inactive_threshold: limit, ...rest } = limits;
    changes.push(`consumer_limits.inactive_threshold: removed (was ${limit / 1e9} s for every consumer)`);
    config.consumer_limits = rest;
  }
  const firstSequence = Number(config.first_seq ?? 0);
  if (firstSequence > 0) {
    const { facts } = source;
    const first = facts.messages > 0 ? facts.firstSequence : facts.streamLastSequence + 1;
    if (rules.firstSequenceEmptiesStream || firstSequence > first) {
      changes.push(
        `first_seq: removed (${firstSequence} would make nats-server ${target.version.text} empty the stream)`,
      );
      delete config.first_seq;
    }
  }
  return adaptConfig(config as StreamConfig, target.version, changes);
}

/**
 * Sets the new name, if there is one. A renamed stream must not receive messages of its original, so subjects that
 * overlap with those of another stream are left out.
 */
function rename(
  config: Record<string, unknown>,
  target: RestoreTarget,
  options: RestoreOptions,
  { changes, warnings }: { readonly changes: string[]; readonly warnings: string[] },
): void {
  const original = String(config.name);
  const name = restoreName(original, target, options);
  if (name === original) return;
  config.name = name;
  const [prefix] = /^(?:KV|OBJ)_/.exec(original) ?? [];
  if (prefix && !name.startsWith(prefix)) {
    const kind = prefix === "KV_" ? "KV bucket" : "object store";
    warnings.push(
      `"${name}" is restored as a plain stream. To create the ${kind} "${name}", pass ${shellCommand`--as ${prefix + name}`}`,
    );
  }
  changes.push(renameChange(original, name));
  const subjects = (config.subjects ?? []) as readonly string[];
  // A blocked stream needs its subjects back.
  const clash = target.streams.find(
    (info) =>
      info.config.name !== name &&
      withoutAside(info.config).subjects?.some((theirs) => subjects.some((own) => subjectsOverlap(own, theirs))),
  );
  if (!clash) return;
  delete config.subjects;
  changes.push(
    `the restored stream has no subjects, because they would overlap with stream "${clash.config.name}". It will receive no new messages`,
  );
  if (config.mirror != null || ((config.sources as unknown[] | undefined)?.length ?? 0) > 0) {
    warnings.push("the renamed stream will keep copying from the same origin streams as the original");
  }
}

/** The name to restore as: the requested one, the original one, or a free name next to an existing stream. Pure. */
export function restoreName(
  original: string,
  { streams, missing }: Pick<RestoreTarget, "streams" | "missing">,
  options: Pick<RestoreOptions, "as" | "ifExists">,
): string {
  if (options.as !== undefined) return options.as;
  const taken = (name: string): boolean => missing.includes(name) || streams.some((info) => info.config.name === name);
  if (options.ifExists !== "side-by-side" || !taken(original)) return original;
  for (let number = 1; ; number++) {
    const name = `${original}_restored${number === 1 ? "" : `_${number}`}`;
    if (!taken(name)) return name;
  }
}
