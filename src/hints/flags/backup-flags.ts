import type { FlagDeclarations } from "./flag-declaration.ts";

/** The flags of backups. */
export const backupFlags = {
  exclude: { name: "--exclude", value: "<stream>", type: "streams", help: "leave out this stream; may be repeated" },
  expectPurges: {
    name: "--expect-purges",
    value: "<stream>",
    type: "streams",
    help: "do not report purges of this stream as losses; may be repeated",
  },
  expectDeletions: {
    name: "--expect-deletions",
    value: "<stream>",
    type: "streams",
    help: "do not report the deletion of this stream as a loss, and let its backups expire; may be repeated",
  },
  compareWithin: {
    name: "--compare-within",
    value: "<time>",
    type: "duration",
    default: "7d",
    help: "compare every stored message with the server, and repack, once in this time; 0: in this run",
  },
  repack: {
    name: "--repack",
    help: "write again what is stored beside deleted messages, so that a prune can remove those",
  },
  failUntilReleased: {
    name: "--fail-until-released",
    help: "exit with 16 after earlier losses too, until they are undone or released",
  },
  allowEmpty: { name: "--allow-empty", help: "succeed when the account has no streams, which is an error otherwise" },
  follow: { name: "--follow", help: "keep running, and store new messages every second" },
  snapshotEvery: {
    name: "--snapshot-every",
    value: "<time>",
    type: "duration",
    default: "5m",
    help: "with --follow: the time between snapshots",
  },
  noAuditEvents: {
    name: "--no-audit-events",
    help: "with --follow: do not subscribe to API audit events to detect purges",
  },
  check: { name: "--check", help: "look for errors in the configuration and try all that it names; change nothing" },
  noConsumers: { name: "--no-consumers", help: "leave out the consumers" },
  chunkSize: {
    name: "--chunk-size",
    value: "<size>",
    type: "size",
    help: "size of one message from the server, e.g. 128K",
  },
  windowSize: {
    name: "--window-size",
    value: "<size>",
    type: "size",
    help: "how much the server may send ahead, e.g. 4M (nats-server 2.12.5 and newer)",
  },
  layout: {
    name: "--layout",
    value: "<layout>",
    choices: ["directories", "config"],
    default: "directories",
    help: "a directory for each stream, or the files of the older nats CLI",
  },
  data: { name: "--data", help: "with --layout config: also the messages, as stream_<S>.tgz" },
} as const satisfies FlagDeclarations;
