import { RelightError } from "../../errors.ts";
import { readEditedJson } from "../json/read-edited-json.ts";
import { serverJson } from "../json/server-json.ts";
import { settleConfigValues } from "./config-values.ts";

/**
 * `backup.json` in a stream backup of the `nats` CLI: the server's answer to the snapshot request, `{config, state}`.
 * The CLI writes it last, and treats an empty one as an unfinished backup. Source: jsm.go `snapshots.go`.
 */
export interface BackupJson {
  readonly config: { readonly name: string; readonly [key: string]: unknown };
  readonly state: { readonly [key: string]: unknown };
}

export const backupJsonName = "backup.json";

/** Names under which archives are found, in the order in which they are looked for. The content, not the name, says
 * which format it is: the CLI before 0.5 wrote both as `stream.tar.s2`. */
export const archiveNames = ["stream.arc.s2", "stream.tar.s2"] as const;

/** Returns the name that the current `nats` CLI expects for an archive of this format. */
export function archiveName(format: "v1" | "v2"): (typeof archiveNames)[number] {
  return format === "v2" ? "stream.arc.s2" : "stream.tar.s2";
}

/** Parses `backup.json`, even if it was edited by hand. Throws BACKUP_INVALID, naming `path`. */
export function parseBackupJson(bytes: Uint8Array, path: string): BackupJson {
  if (bytes.every((byte) => byte <= 0x20)) {
    throw new RelightError("BACKUP_INVALID", `incomplete backup: ${path} is empty`, { context: { path } });
  }
  const { value, lines } = readEditedJson(bytes, { name: path, code: "BACKUP_INVALID" });
  const { config, state } = (value ?? {}) as Partial<BackupJson>;
  if (typeof config !== "object" || config === null || typeof config.name !== "string" || config.name === "") {
    throw new RelightError("BACKUP_INVALID", `no stream configuration found in ${path}`, { context: { path } });
  }
  if (!isStreamName(config.name)) {
    throw new RelightError("BACKUP_INVALID", `${path} has an invalid stream name: ${JSON.stringify(config.name)}`);
  }
  const line = (field: string): number | undefined => lines.get(`config.${field}`);
  const settled = settleConfigValues(config, { name: path, code: "BACKUP_INVALID", line });
  return { config: settled, state: typeof state === "object" && state !== null ? settleState(state) : {} };
}

const counts = ["messages", "bytes", "first_seq", "last_seq", "consumer_count"];

/** Accepts numbers in quotes. */
function settleState(state: BackupJson["state"]): BackupJson["state"] {
  const isTyped = ([field, value]: readonly [string, unknown]): boolean =>
    counts.includes(field) && typeof value === "string" && /^\s*\d{1,15}\s*$/.test(value);
  return Object.fromEntries(
    Object.entries(state).map((entry) => (isTyped(entry) ? [entry[0], Number(entry[1])] : entry)),
  );
}

/**
 * Whether servers accept the name of a stream or consumer (nats-server's `isValidName`). It is then one token of a
 * subject and one part of a path. It may hold control characters, and spaces outside ASCII.
 */
export function isStreamName(name: string): boolean {
  return name.length > 0 && name.length <= 255 && !/[ \t\r\n\f.*>/\\]/.test(name);
}

export function formatBackupJson(backup: BackupJson): string {
  return `${serverJson({ config: backup.config, state: backup.state }, 2)}\n`;
}
