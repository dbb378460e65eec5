import type { FlagDeclarations } from "./flag-declaration.ts";

/** The flags of restores and undos. */
export const restoreFlags = {
  at: {
    name: "--at",
    value: "<time>",
    type: "time",
    otherNames: ["--to"],
    help: "use this time instead of the snapshot's",
  },
  as: {
    name: "--as",
    value: "<name>",
    type: "stream",
    otherNames: ["--rename", "--name"],
    help: "give the stream another name; a KV bucket's subjects are renamed too",
  },
  streamConfig: {
    name: "--config",
    value: "<file>",
    help: "restore with this stream configuration (JSON) instead of the backup's",
  },
  append: { name: "--append", help: "publish the lost messages at the end of the stream, and delete nothing" },
  noAppend: { name: "--no-append", help: "delete the stream and build it again, also if that renumbers a work queue" },
  keepOrder: {
    name: "--keep-order",
    help: "in a swap, consumers get old messages before newer ones, and so get finished ones again",
  },
  storage: { name: "--storage", value: "<kind>", choices: ["file", "memory"], help: "keep messages in file or memory" },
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
    help: "ignore the placement tags and cluster in the backup; --tag and --cluster set new ones",
  },
  ifExists: {
    name: "--if-exists",
    value: "<mode>",
    choices: ["fail", "skip", "merge", "replace", "side-by-side"],
    default: "fail",
    help: "when a stream exists: fail, skip it, merge what it has lost into it, replace it after a safety backup, or restore under another name",
  },
  safetyDir: {
    name: "--safety-dir",
    value: "<dir>",
    help: "directory for safety backups of replaced streams (default: beside the backup)",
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
    help: "bring these streams back before the others; may be repeated",
  },
  tail: {
    name: "--tail",
    help: "only the messages that durable consumers still need; the history can follow later",
  },
  safetySnapshot: { name: "--safety-snapshot", help: "keep a replaced stream as a held snapshot, not as a directory" },
  lost: { name: "--lost", value: "[incident]", help: "only the streams with an open loss, or those of one incident" },
  toSite: {
    name: "--to-site",
    value: "<name>",
    type: "site",
    help: "the site of the servers, to change its streams with another site's backups",
  },
  salvage: { name: "--salvage", help: "use the readable part of a damaged backup, and list the rest (exit code 3)" },
  restoreId: {
    name: "--restore-id",
    value: "<name>",
    help: "with --shard: shards with the same name belong to one restore",
  },
  waitForShards: {
    name: "--wait-for-shards",
    value: "<time>",
    type: "duration",
    default: "10m",
    help: "with --shard: how long a copy waits while the shard of its origin is not running",
  },
  mapAccount: {
    name: "--map-account",
    value: "<old=new>",
    type: "accountPairs",
    help: "Restore an account into another one, by names or keys; may be repeated. '*=*' pairs equal names",
  },
  whatFits: { name: "--what-fits", help: "If the servers cannot hold it all, restore what they can hold" },
  key: {
    name: "--key",
    value: "<pattern>",
    type: "texts",
    help: "only these keys or objects, such as 'db.*'; may be repeated",
  },
  consumer: {
    name: "--consumer",
    value: "<name>",
    help: "put this consumer back to its old position, and change no message",
  },
  cancel: { name: "--cancel", help: "end a killed undo that has not saved the stream yet, and release its consumers" },
  updateStreams: {
    name: "--update-streams",
    help: "edit existing streams and consumers in place to match the backup; asks before that deletes anything",
  },
} as const satisfies FlagDeclarations;
