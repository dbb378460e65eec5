import { isDeepStrictEqual } from "node:util";
import { subjectsOverlap } from "../../formats/subjects/subject-pattern.ts";
import type { StreamConfig, StreamSource } from "../../jetstream/api-types.ts";
import type { ConfigRule } from "./config-rule.ts";

interface Transform {
  readonly src?: string;
  readonly dest?: string;
}

/** The mirror or the sources. */
export const configuredOrigins = ({ mirror, sources }: StreamConfig): readonly StreamSource[] =>
  mirror ? [mirror] : (sources ?? []);
const localOrigins = (config: StreamConfig): StreamSource[] =>
  configuredOrigins(config).filter(({ external }) => !external);
const transformsOf = (origin: StreamSource): readonly Transform[] => (origin.subject_transforms ?? []) as Transform[];
const republishOf = ({ republish }: StreamConfig): Transform | undefined => (republish as Transform) ?? undefined;
const overlapsAny = (subject: string, subjects: readonly string[] = []): boolean =>
  subjects.some((other) => subjectsOverlap(subject, other));

/** Servers give a stream that has no other input its name as a subject. */
const subjectsOf = (config: StreamConfig): readonly string[] =>
  config.subjects?.length || configuredOrigins(config).length > 0 ? (config.subjects ?? []) : [config.name];

const mapsWith = (config: StreamConfig, call: RegExp): boolean =>
  [republishOf(config), config.subject_transform as Transform | undefined]
    .concat(configuredOrigins(config).flatMap(transformsOf))
    .some((transform) => call.test(transform?.dest ?? ""));

/** How many wildcards of the source a token of a destination uses. */
function wildcardsIn(token: string): number {
  if (/^\{\{\s*partition/i.test(token)) return token.split(",").length - 1;
  return /^(\$\d+|\{\{.*\}\})$/.test(token) ? 1 : 0;
}

/** Whether a destination fits its source: both or neither end with ">", and it uses only wildcards that exist. */
function isMapping({ src, dest }: Transform): boolean {
  if (!dest) return true;
  const from = (src || ">").split(".");
  const to = dest.split(".");
  if (to.includes("*") || to.includes("") || from.includes(">") !== to.includes(">")) return false;
  const wildcards = from.filter((token) => token === "*").length;
  const indexIn = (token: string): number => Number(/^(?:\$(?=\d+$)|\{\{\s*wildcard\s*\()(\d+)/i.exec(token)?.[1] ?? 0);
  return wildcards === 0 || to.every((token) => indexIn(token) <= wildcards);
}

const distinct = (sources: readonly StreamSource[]): StreamSource[] =>
  sources.filter((one, at) => sources.findIndex((it) => it.name === one.name && isDeepStrictEqual(it, one)) === at);

const withFullSource = (origin: StreamSource): StreamSource =>
  transformsOf(origin).length === 0
    ? origin
    : { ...origin, subject_transforms: transformsOf(origin).map((one) => ({ ...one, src: one.src || ">" })) };

/**
 * The rows of config-faults.ts about mirrors, sources, republish and subject transforms. Source: nats-server
 * server/stream.go (`checkStreamCfg`), server/subject_transform.go.
 */
export const copyingRules: readonly ConfigRule[] = [
  {
    broken: (config, find) => {
      const most = Number(config.max_msg_size ?? 0);
      return most > 0 && localOrigins(config).some(({ name }) => Number(find(name)?.max_msg_size ?? 0) > most);
    },
    text: "max_msg_size is smaller than the max_msg_size of an origin stream",
    hint: "Raise max_msg_size, or set it to -1.",
  },
  {
    until: 10,
    broken: (config, find) =>
      localOrigins(config).some(({ name, filter_subject: filter }) => {
        const subjects = find(name)?.subjects ?? [];
        return Boolean(filter) && subjects.length > 0 && !overlapsAny(String(filter), subjects);
      }),
    text: "a filter_subject does not match any subject of the origin stream",
    hint: "Correct the filter, or remove the source.",
  },
  {
    since: [10, 26],
    broken: (config) => localOrigins(config).some(({ name }) => !/^[^ \t\r\n\f.*>]+$/.test(name)),
    text: "a mirror or source has an invalid stream name",
    hint: "Correct the name, or remove the source.",
  },
  {
    since: [10, 0],
    broken: ({ sources }) => distinct(sources ?? []).length < (sources?.length ?? 0),
    text: "the same source is listed twice",
    hint: "Remove the duplicate source.",
    instead: ({ sources }, server) => ({
      fields: { sources: distinct(sources ?? []) },
      change: `sources: duplicate entry removed (required by ${server})`,
    }),
  },
  {
    since: [10, 26],
    broken: (config) => localOrigins(config).some((one) => Boolean(one.filter_subject) && transformsOf(one).length > 0),
    text: "a mirror or source cannot have both filter_subject and subject_transforms",
    hint: "Replace filter_subject with the src of a subject transform.",
  },
  {
    since: [10, 0],
    until: 11,
    broken: (config) => localOrigins(config).some((origin) => transformsOf(origin).some(({ src }) => !src)),
    text: "an entry in subject_transforms has no src",
    hint: 'Set src to ">".',
    instead: ({ mirror, sources }, server) => ({
      fields: mirror ? { mirror: withFullSource(mirror) } : { sources: (sources ?? []).map(withFullSource) },
      change: `subject_transforms: empty src set to the equivalent ">" (required by ${server})`,
    }),
  },
  {
    broken: (config) => {
      // From 2.10 on, servers replace ">" with the subjects that a stream's own transform gives.
      const dest = republishOf(config)?.dest ?? "";
      return dest !== "" && dest !== ">" && overlapsAny(dest, config.subjects);
    },
    text: "the stream republishes to its own subjects",
    hint: "Change republish.dest or the stream's subjects.",
  },
  {
    broken: (config) => !isMapping(republishOf(config) ?? {}),
    text: "republish.dest is not a valid mapping for republish.src",
    hint: 'Use a trailing ">" in both src and dest, or in neither. In dest, use $1 for the first "*" in src and $2 for the second.',
  },
  {
    until: 10,
    broken: (config) => {
      const republish = republishOf(config);
      return republish !== undefined && !overlapsAny(republish.src || ">", subjectsOf(config));
    },
    text: "republish.src does not match any of the stream's subjects",
    hint: "Remove republish, or restore to nats-server 2.10 or newer.",
  },
  {
    until: 10,
    broken: (config) => {
      const { src, dest } = republishOf(config) ?? {};
      const used = (dest ?? "").split(".").reduce((sum, token) => sum + wildcardsIn(token), 0);
      return used < (src ?? "").split(".").filter((token) => token === "*").length;
    },
    text: "republish.dest does not use every wildcard in republish.src",
    hint: "Change republish, or restore to nats-server 2.10 or newer.",
  },
  {
    until: 10,
    broken: (config) => mapsWith(config, /\{\{\s*(left|right)\s*\(/i),
    text: "subject mappings with left() or right() are not supported",
    hint: "Change the dest of the subject mapping, or restore to nats-server 2.10 or newer.",
  },
  {
    until: 12,
    broken: (config) => mapsWith(config, /\{\{\s*(random\s*\(|partition\s*\([^,)]*\))/i),
    text: "subject mappings with random(), or with partition() without a wildcard, are not supported",
    hint: "Change the dest of the subject mapping, or restore to nats-server 2.12 or newer.",
  },
];
