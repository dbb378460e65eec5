import type { FlagDeclarations } from "./flag-declaration.ts";

/** The flags that select and edit messages. */
export const messageFlags = {
  subject: {
    name: "--subject",
    value: "<pattern>",
    type: "subjects",
    help: "only messages whose subject matches; may be repeated",
  },
  untilTime: {
    name: "--until-time",
    value: "<time>",
    type: "messageTime",
    isHidden: true,
    help: "only messages stored up to this time, inclusive, e.g. 2h or 14:02",
  },
  messages: { name: "--messages", help: "list the messages of a KV bucket too" },
  excludeSubject: {
    name: "--exclude-subject",
    value: "<pattern>",
    type: "subjects",
    help: "no messages whose subject matches; may be repeated",
  },
  after: {
    name: "--after",
    value: "<time>",
    type: "messageTime",
    help: "only messages stored since this time, e.g. 2h or 14:02",
  },
  before: {
    name: "--before",
    value: "<time>",
    type: "messageTime",
    help: "only messages stored before this time, e.g. 2h or 14:02",
  },
  firstSeq: {
    name: "--first-seq",
    value: "<n>",
    type: "count",
    otherNames: ["--from-seq"],
    help: "only messages from this sequence on",
  },
  lastSeq: {
    name: "--last-seq",
    value: "<n>",
    type: "count",
    otherNames: ["--until-seq"],
    help: "only messages up to this sequence, inclusive",
  },
  header: {
    name: "--header",
    value: "<name[:value]>",
    type: "headers",
    help: "only messages with this header; may be repeated",
  },
  excludeHeader: {
    name: "--exclude-header",
    value: "<name>",
    type: "texts",
    help: "no messages with this header; may be repeated",
  },
  payloadMatch: {
    name: "--payload-match",
    value: "<regex>",
    type: "regexes",
    help: "only messages whose payload matches; may be repeated",
  },
  excludePayloadMatch: {
    name: "--exclude-payload-match",
    value: "<regex>",
    type: "regexes",
    help: "no messages whose payload matches; may be repeated",
  },
  isKey: { name: "--key", help: "the number is the name of a key or object, not a sequence" },
  base64: { name: "--base64", help: "encode every payload as base64" },
  subjects: { name: "--subjects", help: "list every subject, not only the largest" },
  toFormat: {
    name: "--to",
    value: "<format>",
    choices: ["v1", "v2", "tgz", "dir-for-server"],
    help: "v1, v2, tgz, or dir-for-server <version>",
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
  kvCompact: { name: "--kv-compact", help: "keep the newest value of each key, and no removed keys (KV buckets)" },
  renumber: { name: "--renumber", help: "renumber the messages from 1" },
  obfuscate: {
    name: "--obfuscate",
    help: "replace names and subjects by keyed hashes, and payloads by zeros; the key file goes beside the target",
  },
  obfuscationKey: { name: "--obfuscation-key", value: "<file>", help: "use the keys of an earlier key file" },
  forServer: {
    name: "--for-server",
    value: "<version>",
    type: "version",
    help: "use the store format of this nats-server, e.g. 2.10",
  },
} as const satisfies FlagDeclarations;
