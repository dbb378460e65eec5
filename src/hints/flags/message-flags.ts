import type { FlagDeclarations } from "./flag-declaration.ts";

/** The flags that select and edit messages. */
export const messageFlags = {
  subject: {
    name: "--subject",
    value: "<pattern>",
    type: "subjects",
    help: "select messages whose subject matches; may be repeated",
  },
  messages: { name: "--messages", help: "for a KV bucket, list its messages instead of its keys" },
  excludeSubject: {
    name: "--exclude-subject",
    value: "<pattern>",
    type: "subjects",
    help: "exclude messages whose subject matches; may be repeated",
  },
  after: {
    name: "--after",
    value: "<time>",
    type: "messageTime",
    help: "select messages stored at or after this time, e.g. 2h or 14:02",
  },
  before: {
    name: "--before",
    value: "<time>",
    type: "messageTime",
    help: "select messages stored before this time, e.g. 2h or 14:02",
  },
  firstSeq: {
    name: "--first-seq",
    value: "<n>",
    type: "count",
    help: "first sequence number to include",
  },
  lastSeq: {
    name: "--last-seq",
    value: "<n>",
    type: "count",
    help: "last sequence number to include",
  },
  header: {
    name: "--header",
    value: "<name[:value]>",
    type: "headers",
    help: "select messages with this header; may be repeated",
  },
  excludeHeader: {
    name: "--exclude-header",
    value: "<name>",
    type: "texts",
    help: "exclude messages with this header; may be repeated",
  },
  payloadMatch: {
    name: "--payload-match",
    value: "<regex>",
    type: "regexes",
    help: "select messages whose payload matches; may be repeated",
  },
  excludePayloadMatch: {
    name: "--exclude-payload-match",
    value: "<regex>",
    type: "regexes",
    help: "exclude messages whose payload matches; may be repeated",
  },
  isKey: { name: "--key", help: "treat a numeric argument as a key or object name, not a sequence number" },
  base64: { name: "--base64", help: "encode every payload as base64" },
  subjects: { name: "--subjects", help: "list all subjects, not only the largest" },
  toFormat: {
    name: "--to",
    value: "<format>",
    choices: ["v1", "v2", "tgz", "dir-for-server"],
    help: "output format: v1, v2, tgz, or dir-for-server <version>",
  },
  subjectMap: {
    name: "--subject-map",
    value: "<from:to>",
    type: "subjectRules",
    help: "rename subjects, e.g. orders.*:archive.$1; may be repeated",
  },
  lastPerSubject: {
    name: "--last-per-subject",
    value: "<n>",
    type: "count",
    help: "keep only the newest n messages of every subject",
  },
  kvCompact: {
    name: "--kv-compact",
    help: "keep only the latest value of each key and drop deleted keys (KV buckets)",
  },
  renumber: { name: "--renumber", help: "renumber the messages from 1" },
  obfuscate: {
    name: "--obfuscate",
    help: "replace names and subjects with hashes and payloads with zeros; writes a lookup key file next to the output",
  },
  obfuscationKey: {
    name: "--obfuscation-key",
    value: "<file>",
    help: "reuse the key file of an earlier --obfuscate run",
  },
  forServer: {
    name: "--for-server",
    value: "<version>",
    type: "version",
    help: "write the storage format of this nats-server version, e.g. 2.10",
  },
} as const satisfies FlagDeclarations;
