import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex } from "@noble/hashes/utils.js";
import { RelightError } from "../../errors.ts";
import { readEditedJson } from "../json/read-edited-json.ts";
import { serverJson } from "../json/server-json.ts";
import { isStreamName } from "./backup-json.ts";

/**
 * The layout of the older `nats` CLI's account backup: one JSON file per stream and per consumer, and optionally the
 * data as `stream_<S>.tgz`. Each file is `{type, time, configuration, checksum}`: `configuration` is base64 of a JSON
 * document, `checksum` the hexadecimal SHA-256 of that document's bytes. Source: jsm.go `backup.go` of 2020.
 */
export type ConfigEntry =
  | { readonly type: "stream"; readonly stream: string; readonly config: { readonly [key: string]: unknown } }
  | {
      readonly type: "consumer";
      readonly stream: string;
      readonly consumer: string;
      readonly config: { readonly [key: string]: unknown };
    }
  /** Servers no longer have stream templates: they are reported, not restored. */
  | { readonly type: "stream_template"; readonly template: string };

export const configFileName = {
  stream: (stream: string): string => `stream_${stream}.json`,
  consumer: (stream: string, consumer: string): string => `stream_${stream}_consumer_${consumer}.json`,
  data: (stream: string): string => `stream_${stream}.tgz`,
} as const;

/** Formats one file. `time` is RFC 3339 without fractions, as the older CLI wrote it. */
export function formatConfigEntry(entry: Exclude<ConfigEntry, { type: "stream_template" }>, time: Date): string {
  const document =
    entry.type === "stream" ? entry.config : { name: entry.consumer, stream: entry.stream, config: entry.config };
  const bytes = new TextEncoder().encode(serverJson(document, 2));
  const file = {
    type: entry.type,
    time: time.toISOString().replace(/\.\d+Z$/, "Z"),
    configuration: bytes.toBase64(),
    checksum: bytesToHex(sha256(bytes)),
  };
  return JSON.stringify(file, undefined, 2);
}

/**
 * Parses and verifies one file. Throws BACKUP_INVALID if it has another layout and ARCHIVE_DAMAGED if the checksum is
 * wrong, naming `path`.
 */
export function parseConfigEntry(given: Uint8Array, path: string): ConfigEntry {
  const invalid = (why: string, cause?: unknown): RelightError =>
    new RelightError("BACKUP_INVALID", `${path}: ${why}`, { cause, context: { path } });
  const { value, lines } = readEditedJson(given, { name: path, code: "BACKUP_INVALID" });
  const file = (value ?? {}) as { type?: unknown; configuration?: unknown; checksum?: unknown };
  if (typeof file.type !== "string" || typeof file.configuration !== "string" || typeof file.checksum !== "string") {
    throw invalid("not a configuration backup file (expected the fields type, configuration and checksum)");
  }
  let bytes: Uint8Array;
  try {
    bytes = Uint8Array.fromBase64(file.configuration);
  } catch (error) {
    throw invalid("the configuration is not valid base64", error);
  }
  if (bytesToHex(sha256(bytes)) !== file.checksum.toLowerCase()) {
    throw new RelightError("ARCHIVE_DAMAGED", `${path}: configuration checksum mismatch`, {
      context: { path },
    });
  }
  let document: { name?: unknown; stream?: unknown; config?: unknown };
  try {
    document = JSON.parse(new TextDecoder().decode(bytes)) ?? {};
  } catch (error) {
    throw invalid("the configuration is not valid JSON", error);
  }
  switch (file.type.trim().toLowerCase()) {
    case "stream":
      if (typeof document.name !== "string" || !isStreamName(document.name))
        throw invalid("the stream name is missing or invalid");
      return { type: "stream", stream: document.name, config: document as { [key: string]: unknown } };
    case "consumer":
      if (
        typeof document.name !== "string" ||
        !isStreamName(document.name) ||
        typeof document.stream !== "string" ||
        !isStreamName(document.stream) ||
        typeof document.config !== "object" ||
        document.config === null
      ) {
        throw invalid("the consumer definition is missing or invalid");
      }
      return {
        type: "consumer",
        stream: document.stream,
        consumer: document.name,
        config: document.config as { [key: string]: unknown },
      };
    case "stream_template":
      return { type: "stream_template", template: String(document.name ?? "") };
    default:
      throw new RelightError("BACKUP_INVALID", `${path}, line ${lines.get("type")}: unknown type "${file.type}"`, {
        context: { path },
        hint: 'Set "type" to "stream" or "consumer" to match the file name.',
      });
  }
}
