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
    hint: "Set duplicate_window to max_age or less.",
  },
  {
    broken: ({ allow_rollup_hdrs, deny_purge }) => set(allow_rollup_hdrs) && set(deny_purge),
    text: "allow_rollup_hdrs and deny_purge are mutually exclusive",
    hint: "Remove allow_rollup_hdrs or deny_purge.",
  },
  {
    broken: ({ discard_new_per_subject, discard, max_msgs_per_subject }) =>
      set(discard_new_per_subject) && (discard !== "new" || number(max_msgs_per_subject) <= 0),
    text: "discard_new_per_subject requires discard: new and max_msgs_per_subject",
    hint: "Set discard: new and max_msgs_per_subject, or remove discard_new_per_subject.",
  },
  {
    broken: ({ description }) => utf8(description ?? "") > 4096,
    text: "the description is longer than 4096 bytes",
    hint: "Shorten the description.",
  },
  {
    since: [10, 26],
    broken: ({ metadata }) =>
      Object.entries(metadata ?? {}).reduce((sum, [key, value]) => sum + utf8(key) + utf8(value), 0) > 128 * 1024,
    text: "metadata exceeds 128 KiB",
    hint: "Reduce the size of the metadata.",
  },
  {
    broken: ({ num_replicas }) => number(num_replicas) > 5,
    text: "num_replicas is greater than 5",
    hint: `Pass ${Flag.replicas} with a value from 1 to 5.`,
  },
  {
    broken: ({ subjects }) => (subjects ?? []).some((subject) => !SubjectPattern.isValid(subject)),
    text: "the stream has an invalid subject",
    hint: "Correct the invalid subject.",
  },
  {
    broken: ({ subjects = [] }) =>
      subjects.some((one, index) => subjects.slice(index + 1).some((other) => subjectsOverlap(one, other))),
    text: "the stream's subjects overlap each other",
    hint: "Remove the redundant subjects.",
  },
  {
    since: [10, 26],
    broken: (config) => listens(config, (subject) => subject === ">"),
    text: 'a stream with the subject ">" requires no_ack',
    hint: "Set no_ack, or use more specific subjects.",
  },
  {
    since: [10, 26],
    broken: ({ subjects, num_replicas }) => (subjects ?? []).includes(">") && number(num_replicas) > 1,
    text: 'a stream with the subject ">" can only have one replica',
    hint: `Pass ${Flag.replicas} 1, or use more specific subjects.`,
  },
  {
    since: [10, 26],
    broken: (config) =>
      listens(
        config,
        (subject) => /^\$(?:JS|JSC|SYS)\./.test(subject) && overlapsOneOf(subject, ["$JS.>", "$JSC.>", "$SYS.>"]),
      ),
    text: "a stream whose subjects overlap with the server's API requires no_ack",
    hint: "Set no_ack, or use different subjects.",
  },
  {
    since: [11, 11],
    broken: (config) =>
      listens(config, (subject) => subject !== ">" && overlapsOneOf(subject, ["$JS.>", "$JSC.>", "$NRG.>", "$SYS.>"])),
    text: "a stream whose subjects overlap with the server's API requires no_ack",
    hint: "Set no_ack, or use subjects that do not start with a wildcard.",
  },
  {
    broken: (config) => mirrors(config) && ((config.subjects?.length ?? 0) > 0 || (config.sources?.length ?? 0) > 0),
    text: "a mirror cannot have subjects or sources",
    hint: "Remove the subjects and sources, or the mirror.",
  },
  {
    since: [10, 26],
    broken: (config) => mirrors(config) && number(config.first_seq) > 0,
    text: "a mirror cannot have first_seq",
    hint: "Remove first_seq.",
  },
  {
    since: [11, 11],
    broken: (config) => mirrors(config) && number(config.subject_delete_marker_ttl) > 0,
    text: "a mirror cannot have subject_delete_marker_ttl",
    hint: "Remove subject_delete_marker_ttl.",
  },
  {
    since: [12, 8],
    broken: (config) =>
      mirrors(config) && (set(config.allow_msg_counter) || set(config.allow_atomic) || set(config.allow_msg_schedules)),
    text: "a mirror cannot have counters, atomic batches or schedules",
    hint: "Remove allow_msg_counter, allow_atomic and allow_msg_schedules.",
  },
  {
    since: [14, 6],
    broken: (config) => mirrors(config) && set(config.allow_batched),
    text: "a mirror cannot have allow_batched",
    hint: "Remove allow_batched.",
  },
  {
    since: [12, 8],
    broken: ({ sources, allow_msg_schedules }) => (sources?.length ?? 0) > 0 && set(allow_msg_schedules),
    text: "a stream with sources cannot have message schedules",
    hint: "Remove allow_msg_schedules, or the sources.",
  },
  {
    since: [11, 11],
    broken: ({ subject_delete_marker_ttl }) => between(subject_delete_marker_ttl, 0, second),
    text: "subject_delete_marker_ttl is less than 1 s",
    hint: "Set subject_delete_marker_ttl to at least 1 s.",
  },
  {
    since: [12, 8],
    broken: ({ allow_msg_counter, allow_msg_ttl, discard, retention = "limits" }) =>
      set(allow_msg_counter) && (set(allow_msg_ttl) || discard === "new" || retention !== "limits"),
    text: "a stream with counters requires discard: old, retention: limits and no message TTLs",
    hint: "Change discard, retention or allow_msg_ttl, or remove allow_msg_counter.",
  },
  {
    since: [12, 10],
    except: ["2.14.0", "2.14.1"],
    broken: ({ allow_msg_counter, allow_msg_schedules }) => set(allow_msg_counter) && set(allow_msg_schedules),
    text: "a stream with counters cannot have message schedules",
    hint: "Remove allow_msg_counter or allow_msg_schedules.",
  },
  {
    since: [12, 10],
    except: ["2.14.0", "2.14.1"],
    broken: ({ allow_msg_schedules, discard }) => set(allow_msg_schedules) && discard === "new",
    text: "a stream with message schedules requires discard: old",
    hint: "Set discard to old, or remove allow_msg_schedules.",
    instead: ({ max_msgs, max_bytes, max_msgs_per_subject }, server) => {
      if ([max_msgs, max_bytes, max_msgs_per_subject].some((most) => number(most) > 0)) return undefined;
      const why = `required by ${server} for message schedules; no effect on a stream without limits`;
      return { fields: { discard: "old" }, change: `discard: new → old (${why})` };
    },
  },
  {
    since: [12, 8],
    broken: ({ persist_mode, storage, num_replicas, allow_atomic }) =>
      persist_mode === "async" && (storage === "memory" || number(num_replicas) > 1 || set(allow_atomic)),
    text: "persist_mode async requires one replica, file storage and no atomic batches",
    hint: `Pass ${Flag.replicas} 1 or ${Flag.storage} file, or remove persist_mode or allow_atomic.`,
  },
  {
    broken: ({ max_age, duplicate_window }) => number(max_age) < 0 || number(duplicate_window) < 0,
    text: "max_age or duplicate_window is negative",
    hint: "Set the negative value to 0. A max_age of 0 means unlimited.",
  },
  {
    until: 10,
    broken: ({ subjects }) => (subjects ?? []).some((subject) => api.covers(subject)),
    text: "the stream's subjects are reserved for the JetStream API",
    hint: "Use different subjects, or restore to nats-server 2.10 or newer.",
  },
  {
    since: [11, 11],
    broken: ({ placement }) => Boolean((placement as { readonly preferred?: string } | null | undefined)?.preferred),
    text: "placement.preferred is not allowed in a stream configuration",
    hint: "Remove placement.preferred.",
  },
  ...Object.entries(configWords).map(
    ([field, known]): ConfigRule => ({
      until: newestKnown.minor + 1,
      broken: (config) => Boolean(config[field]) && !known.includes(String(config[field])),
      text: `unsupported value for ${field}`,
      hint: `Set ${field} to ${known.join(" or ")}.`,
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
