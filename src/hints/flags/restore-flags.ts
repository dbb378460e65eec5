import type { FlagDeclarations } from "./flag-declaration.ts";

/** The flags of restores and undos. */
export const restoreFlags = {
  at: {
    name: "--at",
    value: "<time>",
    type: "time",
    help: "point in time to use instead of the snapshot's time",
  },
  as: {
    name: "--as",
    value: "<name>",
    type: "stream",
    help: "use this name for the stream; a KV bucket's subjects are renamed too",
  },
  streamConfig: {
    name: "--config",
    value: "<file>",
    help: "restore with this stream configuration (JSON) instead of the backup's",
  },
  append: { name: "--append", help: "append the lost messages to the end of the stream; deletes nothing" },
  noAppend: {
    name: "--no-append",
    help: "rebuild the stream instead of appending (even if that renumbers messages that workers hold)",
  },
  keepOrder: {
    name: "--keep-order",
    help: "deliver restored messages before newer messages; consumers will receive some acknowledged messages again",
  },
  storage: {
    name: "--storage",
    value: "<kind>",
    choices: ["file", "memory"],
    help: "storage type of the restored streams",
  },
  replicas: { name: "--replicas", value: "<n>", type: "count", help: "number of replicas" },
  cluster: { name: "--cluster", value: "<name>", help: "place the streams in this cluster" },
  tag: {
    name: "--tag",
    value: "<tag>",
    type: "list",
    help: "place the streams on servers with this tag; may be repeated",
  },
  dropPlacement: {
    name: "--drop-placement",
    help: "discard the placement (tags and cluster) saved in the backup; set a new placement with --tag and --cluster",
  },
  ifExists: {
    name: "--if-exists",
    value: "<mode>",
    choices: ["fail", "skip", "merge", "replace", "side-by-side"],
    default: "fail",
    help: "what to do if a stream exists: merge restores the lost messages, replace takes a safety backup first, and side-by-side restores under another name",
  },
  safetyDir: {
    name: "--safety-dir",
    value: "<dir>",
    help: "directory for unencrypted safety backups if the repository is not writable",
  },
  liftMaxAge: {
    name: "--lift-max-age",
    help: "restore without max_age, so that the server does not remove old messages",
  },
  liftInactiveThreshold: {
    name: "--lift-inactive-threshold",
    help: "restore durable consumers without inactive_threshold, so that the server does not remove them",
  },
  first: {
    name: "--first",
    value: "<pattern>",
    type: "list",
    help: "restore these streams first; may be repeated",
  },
  tail: {
    name: "--tail",
    help: "restore only the messages that durable consumers still need; older messages can be restored later",
  },
  safetySnapshot: {
    name: "--safety-snapshot",
    help: "save the safety backup as a deletion-protected snapshot (the default)",
  },
  lost: {
    name: "--lost",
    value: "[incident]",
    help: "restore only streams with unresolved data loss, optionally from one incident",
  },
  toSite: {
    name: "--to-site",
    value: "<name>",
    type: "site",
    help: "target site; required to modify existing streams using another site's backups",
  },
  salvage: {
    name: "--salvage",
    help: "recover the readable part of a damaged backup and list what is missing (exit code 3)",
  },
  restoreId: {
    name: "--restore-id",
    value: "<name>",
    help: "with --shard: ID that all shards of one restore share",
  },
  waitForShards: {
    name: "--wait-for-shards",
    value: "<time>",
    type: "duration",
    default: "10m",
    help: "with --shard: how long to wait for another shard to start, if a mirror or source depends on it",
  },
  mapAccount: {
    name: "--map-account",
    value: "<old=new>",
    type: "accountPairs",
    help: "restore an account into a different account, by name or public key (repeatable); use '*=*' to match all accounts by name",
  },
  whatFits: { name: "--what-fits", help: "if the servers lack capacity, restore only the streams that fit" },
  key: {
    name: "--key",
    value: "<pattern>",
    type: "texts",
    help: "restore only these keys or objects, e.g. 'db.*'; may be repeated",
  },
  revision: {
    name: "--revision",
    value: "<n[@time]>",
    type: "revision",
    help: "with --key: revert to this revision; add @time if the bucket was recreated",
  },
  consumer: {
    name: "--consumer",
    value: "<name>",
    help: "reset this consumer to its backed-up position without changing any messages",
  },
  missed: {
    name: "--missed",
    help: "with --consumer: restore the messages that a limit removed before the consumer received them",
  },
  cancel: {
    name: "--cancel",
    help: "cancel an interrupted undo and resume the stream's consumers (not possible after the safety backup)",
  },
  updateStreams: {
    name: "--update-streams",
    help: "update existing streams and consumers to match the backup; prompts before deleting any data",
  },
} as const satisfies FlagDeclarations;
