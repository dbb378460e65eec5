import { stat } from "node:fs/promises";
import type { Command } from "commander";
import { ignoring, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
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

/**
 * Throws USAGE if a restore is given the agent's file as a stream configuration. The flag means the agent's file in all
 * other commands. This runs first, because the command would otherwise miss its repository or ask the wrong server.
 */
export async function refuseAgentFile(command: Command): Promise<void> {
  const { config: path } = command.opts<OneStreamFlags>();
  // A pipe can be read only once.
  if (!path || !(await stat(path).catch(() => undefined))?.isFile()) return;
  const bytes = await readLimited(path, { kind: "a stream's configuration", code: "USAGE" }).catch(ignoring());
  const { decodeText } = await import("../../formats/json/read-edited-json.ts");
  const decoded = bytes && decodeText(bytes);
  // No line of JSON begins with a key without quotes.
  if (decoded?.kind !== "text" || !/^repository\s*:/im.test(decoded.text)) return;
  const text = `${path} is a Relight configuration file, but ${Flag.streamConfig} expects a stream configuration in this command`;
  throw new RelightError("USAGE", text, {
    context: { path },
    hint: `Run the command again with ${Flag.agentConfig} ${shellCommand`${path}`} instead of ${Flag.streamConfig}.`,
  });
}

/** Reads a stream configuration: alone, under `config` as in backup.json, or in a stream_<S>.json of the older CLI. */
async function readConfig(path: string): Promise<StreamConfig> {
  const { readEditedJson } = await import("../../formats/json/read-edited-json.ts");
  const { settleConfigValues } = await import("../../formats/directory/config-values.ts");
  const bytes = await readLimited(path, { kind: "a stream's configuration", code: "USAGE" });
  const name = `${Flag.streamConfig} ${path}`;
  const { value, lines } = readEditedJson(bytes, { name, code: "USAGE", maxValues: 200_000 });
  const document = value as { name?: unknown; config?: StreamConfig; configuration?: unknown } | null;
  if (typeof document?.configuration === "string") {
    const { parseConfigEntry } = await import("../../formats/directory/config-layout.ts");
    const entry = parseConfigEntry(bytes, path);
    if (entry.type === "stream") return entry.config as StreamConfig;
  }
  const isAlone = typeof document?.name === "string";
  const config = isAlone ? (document as StreamConfig) : document?.config;
  if (typeof config?.name !== "string") {
    throw new RelightError("USAGE", `${path} is not a stream configuration: the "name" field is missing`, {
      hint: `Use the output of relight stream info STREAM --json. For a Relight configuration file, use ${Flag.agentConfig}.`,
    });
  }
  const prefix = isAlone ? "" : "config.";
  return settleConfigValues(config, { name, code: "USAGE", line: (field) => lines.get(prefix + field) });
}
