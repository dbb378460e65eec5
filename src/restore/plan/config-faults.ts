import { configWords } from "../../formats/directory/config-values.ts";
import { SubjectPattern, subjectsOverlap } from "../../formats/subjects/subject-pattern.ts";
import { Flag } from "../../hints/flag.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { newestKnown } from "../../jetstream/known-servers.ts";
import type { ServerVersion } from "../../jetstream/server-version.ts";
import { appliesTo, type ConfigFault, type ConfigRule, type FindConfig } from "./config-rule.ts";
import { copyingRules } from "./copying-rules.ts";

const hundredMs = 100e6;
const second = 1e9;
const set = (value: unknown): boolean => value !== undefined && value !== null && value !== false && value !== 0;
const number = (value: unknown): number => Number(value ?? 0);
const between = (value: unknown, over: number, under: number): boolean => number(value) > over && number(value) < under;
const mirrors = ({ mirror }: StreamConfig): boolean => set(mirror);
const listens = ({ subjects, no_ack }: StreamConfig, matches: (subject: string) => boolean): boolean =>
  no_ack !== true && (subjects ?? []).some(matches);
const utf8 = (text: string): number => new TextEncoder().encode(text).length;

const api = new SubjectPattern("$JS.API.>");
/** Reserved subjects that a stream may use. */
const open = ["$JS.EVENT.>", "$SYS.ACCOUNT.>"].map((text) => new SubjectPattern(text));
const overlapsOneOf = (subject: string, reserved: readonly string[]): boolean =>
  reserved.some((own) => subjectsOverlap(subject, own)) && !open.some((pattern) => pattern.covers(subject));

/** The rules of nats-server's `checkStreamCfg` (server/stream.go), as released servers apply them to a restore. */
const rules: readonly ConfigRule[] = [
  {
    broken: ({ max_age }) => between(max_age, 0, hundredMs),
    text: "max_age is less than 100 ms",
    hint: `Set a longer max_age, or pass ${Flag.liftMaxAge}.`,
  },
  {
    broken: ({ duplicate_window }) => between(duplicate_window, 0, hundredMs),
    text: "duplicate_window is less than 100 ms",
    hint: "Set duplicate_window to at least 100 ms.",
  },
  {
    broken: ({ max_age, duplicate_window }) => between(max_age, 0, number(duplicate_window)),
    text: "duplicate_window is longer than max_age",
    hint: "Set duplicate_window to max_age at most.",
  },
  {
    broken: ({ allow_rollup_hdrs, deny_purge }) => set(allow_rollup_hdrs) && set(deny_purge),
    text: "allow_rollup_hdrs and deny_purge exclude each other",
    hint: "Leave out one of the two.",
  },
  {
    broken: ({ discard_new_per_subject, discard, max_msgs_per_subject }) =>
      set(discard_new_per_subject) && (discard !== "new" || number(max_msgs_per_subject) <= 0),
    text: "discard_new_per_subject needs discard: new and max_msgs_per_subject",
    hint: "Set both, or leave it out.",
  },
  {
    broken: ({ description }) => utf8(description ?? "") > 4096,
    text: "the description is longer than 4096 bytes",
    hint: "Shorten it.",
  },
  {
    since: [10, 26],
    broken: ({ metadata }) =>
      Object.entries(metadata ?? {}).reduce((sum, [key, value]) => sum + utf8(key) + utf8(value), 0) > 128 * 1024,
    text: "metadata takes more than 128 KiB",
    hint: "Shorten it.",
  },
  {
    broken: ({ num_replicas }) => number(num_replicas) > 5,
    text: "it asks for more than 5 replicas",
    hint: `Pass ${Flag.replicas} with 5 at most.`,
  },
  {
    broken: ({ subjects }) => (subjects ?? []).some((subject) => !SubjectPattern.isValid(subject)),
    text: "one of its subjects is not valid",
    hint: "Correct it.",
  },
  {
    broken: ({ subjects = [] }) =>
      subjects.some((one, index) => subjects.slice(index + 1).some((other) => subjectsOverlap(one, other))),
    text: "its subjects overlap with one another",
    hint: "Leave out those that others cover.",
  },
  {
    since: [10, 26],
    broken: (config) => listens(config, (subject) => subject === ">"),
    text: 'a stream with the subject ">" needs no_ack',
    hint: "Set no_ack, or narrower subjects.",
  },
  {
    since: [10, 26],
    broken: ({ subjects, num_replicas }) => (subjects ?? []).includes(">") && number(num_replicas) > 1,
    text: 'a stream with the subject ">" can only have one replica',
    hint: `Pass ${Flag.replicas} 1, or set narrower subjects.`,
  },
  {
    since: [10, 26],
    broken: (config) =>
      listens(
        config,
        (subject) => /^\$(?:JS|JSC|SYS)\./.test(subject) && overlapsOneOf(subject, ["$JS.>", "$JSC.>", "$SYS.>"]),
      ),
    text: "a stream whose subjects overlap with the server's API needs no_ack",
    hint: "Set no_ack, or other subjects.",
  },
  {
    since: [11, 11],
    broken: (config) =>
      listens(config, (subject) => subject !== ">" && overlapsOneOf(subject, ["$JS.>", "$JSC.>", "$NRG.>", "$SYS.>"])),
    text: "a stream whose subjects overlap with the server's API needs no_ack",
    hint: "Set no_ack, or subjects whose first token is not a wildcard.",
  },
  {
    broken: (config) => mirrors(config) && ((config.subjects?.length ?? 0) > 0 || (config.sources?.length ?? 0) > 0),
    text: "a mirror cannot have subjects or sources",
    hint: "Leave out the subjects and sources, or the mirror.",
  },
  {
    since: [10, 26],
    broken: (config) => mirrors(config) && number(config.first_seq) > 0,
    text: "a mirror cannot have first_seq",
    hint: "Leave it out.",
  },
  {
    since: [11, 11],
    broken: (config) => mirrors(config) && number(config.subject_delete_marker_ttl) > 0,
    text: "a mirror cannot have subject_delete_marker_ttl",
    hint: "Leave it out.",
  },
  {
    since: [12, 8],
    broken: (config) =>
      mirrors(config) && (set(config.allow_msg_counter) || set(config.allow_atomic) || set(config.allow_msg_schedules)),
    text: "a mirror cannot have counters, atomic batches or schedules",
    hint: "Leave out allow_msg_counter, allow_atomic and allow_msg_schedules.",
  },
  {
    since: [14, 6],
    broken: (config) => mirrors(config) && set(config.allow_batched),
    text: "a mirror cannot have allow_batched",
    hint: "Leave out allow_batched.",
  },
  {
    since: [12, 8],
    broken: ({ sources, allow_msg_schedules }) => (sources?.length ?? 0) > 0 && set(allow_msg_schedules),
    text: "a stream with sources cannot have message schedules",
    hint: "Leave out allow_msg_schedules, or the sources.",
  },
  {
    since: [11, 11],
    broken: ({ subject_delete_marker_ttl }) => between(subject_delete_marker_ttl, 0, second),
    text: "subject_delete_marker_ttl is less than a second",
    hint: "Set at least a second.",
  },
  {
    since: [12, 8],
    broken: ({ allow_msg_counter, allow_msg_ttl, discard, retention = "limits" }) =>
      set(allow_msg_counter) && (set(allow_msg_ttl) || discard === "new" || retention !== "limits"),
    text: "a stream with counters needs discard: old, retention: limits and no message TTLs",
    hint: "Change those settings, or leave out allow_msg_counter.",
  },
  {
    since: [12, 10],
    except: ["2.14.0", "2.14.1"],
    broken: ({ allow_msg_counter, allow_msg_schedules }) => set(allow_msg_counter) && set(allow_msg_schedules),
    text: "a stream with counters cannot have message schedules",
    hint: "Leave out one of the two.",
  },
  {
    since: [12, 10],
    except: ["2.14.0", "2.14.1"],
    broken: ({ allow_msg_schedules, discard }) => set(allow_msg_schedules) && discard === "new",
    text: "a stream with message schedules needs discard: old",
    hint: "Set discard to old, or leave out allow_msg_schedules.",
    instead: ({ max_msgs, max_bytes, max_msgs_per_subject }, server) => {
      if ([max_msgs, max_bytes, max_msgs_per_subject].some((most) => number(most) > 0)) return undefined;
      const why = `${server} requires it for message schedules, and without limits it changes nothing`;
      return { fields: { discard: "old" }, change: `discard is set to old: ${why}` };
    },
  },
  {
    since: [12, 8],
    broken: ({ persist_mode, storage, num_replicas, allow_atomic }) =>
      persist_mode === "async" && (storage === "memory" || number(num_replicas) > 1 || set(allow_atomic)),
    text: "persist_mode async needs one replica, file storage and no atomic batches",
    hint: `Pass ${Flag.replicas} 1 or ${Flag.storage} file, or leave out persist_mode or allow_atomic.`,
  },
  {
    broken: ({ max_age, duplicate_window }) => number(max_age) < 0 || number(duplicate_window) < 0,
    text: "max_age or duplicate_window is negative",
    hint: "Set it to 0: for max_age that means no limit.",
  },
  {
    until: 10,
    broken: ({ subjects }) => (subjects ?? []).some((subject) => api.covers(subject)),
    text: "its subjects are a part of the server's API",
    hint: "Set other subjects, or restore to nats-server 2.10 or newer.",
  },
  {
    since: [11, 11],
    broken: ({ placement }) => Boolean((placement as { readonly preferred?: string } | null | undefined)?.preferred),
    text: "its placement names a preferred server",
    hint: "Leave out placement.preferred.",
  },
  ...Object.entries(configWords).map(
    ([field, known]): ConfigRule => ({
      until: newestKnown.minor + 1,
      broken: (config) => Boolean(config[field]) && !known.includes(String(config[field])),
      text: `it does not know this value of ${field}`,
      hint: `Set it to ${known.join(" or ")}.`,
    }),
  ),
  ...copyingRules,
];

const noOthers: FindConfig = () => undefined;

/** Replaces values that the server refuses with ones that mean the same. Adds sentences to `changes`. Pure. */
export function adaptConfig(given: StreamConfig, version: ServerVersion, changes: string[]): StreamConfig {
  let config = given;
  for (const rule of rules) {
    if (!rule.instead || !appliesTo(rule, version) || !rule.broken(config, noOthers)) continue;
    const adapted = rule.instead(config, `nats-server ${version.text}`);
    if (adapted) changes.push(adapted.change);
    config = { ...config, ...adapted?.fields };
  }
  return config;
}

/** All known reasons why a server of this version refuses a configuration. Pure. */
export function configFaults(config: StreamConfig, version: ServerVersion, find = noOthers): readonly ConfigFault[] {
  const found = rules.filter((rule) => appliesTo(rule, version) && rule.broken(config, find));
  // Some rules were extended in a later release: both have the same text.
  return found.filter(({ text }, index) => found.findIndex((other) => other.text === text) === index);
}
