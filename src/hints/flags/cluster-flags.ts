import type { FlagDeclarations } from "./flag-declaration.ts";

/** The flags of the commands for clusters, and of drills. */
export const clusterFlags = {
  ledger: {
    name: "--ledger",
    value: "<file>",
    help:
      "cluster ledger file, which records stream state and placement (default: <cluster>.json in " +
      "~/.local/state/relight/clusters)",
  },
  audit: {
    name: "--audit",
    value: "<file>",
    help: "audit log file (default: in the same directory as the --ledger file)",
  },
  preferred: {
    name: "--preferred",
    value: "<server>",
    help: "server to elect as the new leader (requires nats-server 2.11 or later)",
  },
  from: { name: "--from", value: "<server>", help: "server to move the replica from" },
  once: { name: "--once", help: "probe only once, even if problems are found" },
  all: { name: "--all", help: "include healthy servers and streams" },
  explain: { name: "--explain", help: "show the evidence, reason and risk for each step" },
  noLedger: {
    name: "--no-ledger",
    help: "do not read or write the cluster ledger (the record of stream state and placement)",
  },
  backups: {
    name: "--backups",
    value: "<dir...>",
    help: "account or stream backup directories to restore lost streams from",
  },
  deep: {
    name: "--deep",
    help: "also compare up to 5,000 messages per stream across replicas (see relight cluster verify)",
  },
  stream: {
    name: "--stream",
    value: "<names>",
    type: "streams",
    help: "only check these streams (NAME or ACCOUNT/NAME, can be repeated)",
  },
  sample: {
    name: "--sample",
    value: "<messages>",
    type: "count",
    help: "with --deep, read only this many messages per stream (oldest, newest and random ranges)",
  },
  rate: {
    name: "--rate",
    value: "<size>",
    type: "size",
    help: "with --deep, limit the total read rate per second, e.g. 20M",
  },
  gone: { name: "--gone", value: "<server...>", help: "treat these servers as permanently lost (names or peer IDs)" },
  allowLoss: {
    name: "--allow-loss",
    value: "<stream...>",
    type: "streams",
    help: "continue even if these streams lose messages that are not backed up (ACCOUNT/STREAM or ACCOUNT/*)",
  },
  restore: {
    name: "--restore",
    value: "<stream...>",
    type: "streams",
    help: "restore these streams even if they may have been deleted intentionally (ACCOUNT/STREAM)",
  },
  accept: {
    name: "--accept",
    value: "<stream...>",
    type: "streams",
    help: "accept that these streams were intentionally deleted, purged or recreated",
  },
  drain: { name: "--drain", value: "<server...>", help: "move all replicas off these running servers" },
  withoutSpare: { name: "--without-spare", help: "remove failed servers even if this leaves streams under-replicated" },
  ifExistsInCluster: {
    name: "--if-exists",
    value: "<what>",
    choices: ["merge"],
    help: "restore lost messages to all affected streams, keeping newer messages; implies --restore",
  },
  wait: {
    name: "--wait",
    value: "<time>",
    type: "duration",
    default: "15m",
    help: "maximum total time to wait for servers",
  },
  interval: { name: "--interval", value: "<time>", type: "duration", default: "5s", help: "time between probes" },
  auto: { name: "--auto", help: "automatically replace a failed server when the safety conditions are met" },
  goneAfter: {
    name: "--gone-after",
    value: "<time>",
    type: "duration",
    default: "10m",
    help: "treat a server as permanently lost after it has been unreachable and marked offline for this long",
  },
  serverVersion: {
    name: "--server-version",
    value: "<version>",
    help: "nats-server version, downloaded if needed (default: 2.15)",
  },
  nodes: {
    name: "--nodes",
    value: "<n>",
    type: "nodes",
    default: "3",
    help: "number of servers, 3 to 6; with 4 or 6, one is a spare",
  },
  keep: { name: "--keep", help: "keep the backup, audit log, server data and server logs after the drill" },
  maxSpace: {
    name: "--max-space",
    value: "<size>",
    type: "size",
    help: "maximum disk space for the drill, e.g. 10GiB (default: $RELIGHT_DRILL_SPACE)",
  },
} as const satisfies FlagDeclarations;
