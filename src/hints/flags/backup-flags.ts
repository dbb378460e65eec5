import type { FlagDeclarations } from "./flag-declaration.ts";

/** The flags of backups. */
export const backupFlags = {
  exclude: { name: "--exclude", value: "<stream>", type: "streams", help: "exclude this stream; may be repeated" },
  expectPurges: {
    name: "--expect-purges",
    value: "<stream>",
    type: "streams",
    help: "do not report purges of this stream as data loss; may be repeated",
  },
  expectDeletions: {
    name: "--expect-deletions",
    value: "<stream>",
    type: "streams",
    help: "do not report deletion of this stream as data loss, and let its backups expire; may be repeated",
  },
  compareWithin: {
    name: "--compare-within",
    value: "<time>",
    type: "duration",
    default: "7d",
    help: "spread the full comparison with the server, and repacking, over this period; 0 does both now",
  },
  repack: {
    name: "--repack",
    help: "rewrite packs that contain deleted messages, so that prune can free the space",
  },
  failUntilReleased: {
    name: "--fail-until-released",
    help: "exit with code 16 on every run until earlier data loss is undone or accepted",
  },
  allowEmpty: { name: "--allow-empty", help: "do not fail if the account has no streams" },
  follow: { name: "--follow", help: "back up continuously, storing new messages every second" },
  snapshotEvery: {
    name: "--snapshot-every",
    value: "<time>",
    type: "duration",
    default: "5m",
    help: "with --follow: interval between snapshots",
  },
  noAuditEvents: {
    name: "--no-audit-events",
    help: "with --follow: do not subscribe to API audit events to detect purges",
  },
  check: { name: "--check", help: "validate the configuration and test its connections without changing anything" },
  noConsumers: { name: "--no-consumers", help: "exclude consumers" },
  chunkSize: {
    name: "--chunk-size",
    value: "<size>",
    type: "size",
    help: "size of each snapshot chunk that the server sends, e.g. 128K",
  },
  windowSize: {
    name: "--window-size",
    value: "<size>",
    type: "size",
    help: "maximum unacknowledged snapshot data in flight, e.g. 4M (nats-server 2.12.5 or newer)",
  },
  layout: {
    name: "--layout",
    value: "<layout>",
    choices: ["directories", "config"],
    default: "directories",
    help: "backup layout: one directory per stream (directories), or the files of older nats CLI versions (config)",
  },
  data: { name: "--data", help: "with --layout config: also back up messages, as stream_<S>.tgz" },
} as const satisfies FlagDeclarations;
