import type { Command } from "commander";
import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import type { RestoreOptions } from "../../restore/plan/restore-plan.ts";
import { readLimited } from "../../system/files/read-limited.ts";
import { flagOption } from "./flag-option.ts";

/** The flags of a restore that are for one stream. */
export interface OneStreamFlags {
  readonly as?: string;
  readonly config?: string;
}

export function addOneStreamOptions(command: Command): Command {
  return command.addOption(flagOption("as")).addOption(flagOption("streamConfig"));
}

/** The flags as a restore takes them. Throws USAGE and FILE_SYSTEM. */
export async function oneStreamOptions(flags: OneStreamFlags): Promise<Pick<RestoreOptions, "as" | "config">> {
  const config = flags.config === undefined ? undefined : await readConfig(flags.config);
  return { as: flags.as, config };
}

/** Reads a stream configuration: alone, under `config` as in backup.json, or in a stream_<S>.json of the older CLI. */
async function readConfig(path: string): Promise<StreamConfig> {
  const { readEditedJson } = await import("../../formats/json/read-edited-json.ts");
  const { settleConfigValues } = await import("../../formats/directory/config-values.ts");
  const bytes = await readLimited(path, { kind: "a stream's configuration", code: "USAGE" });
  const name = `${Flag.streamConfig} ${path}`;
  const { value, lines } = readEditedJson(bytes, { name, code: "USAGE", mostValues: 200_000 });
  const document = value as { name?: unknown; config?: StreamConfig; configuration?: unknown } | null;
  if (typeof document?.configuration === "string") {
    const { parseConfigEntry } = await import("../../formats/directory/config-layout.ts");
    const entry = parseConfigEntry(bytes, path);
    if (entry.type === "stream") return entry.config as StreamConfig;
  }
  const isAlone = typeof document?.name === "string";
  const config = isAlone ? (document as StreamConfig) : document?.config;
  if (typeof config?.name !== "string") {
    throw new RelightError("USAGE", `${Flag.streamConfig} ${path} has no stream configuration with a name`, {
      hint: "relight stream info STREAM --json prints one, under config.",
    });
  }
  const prefix = isAlone ? "" : "config.";
  return settleConfigValues(config, { name, code: "USAGE", line: (field) => lines.get(prefix + field) });
}
