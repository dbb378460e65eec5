import type { StreamConfig } from "./api-types.ts";

/**
 * `blocked`: the stream is about to be deleted. `restored`: it was restored, and is not open yet. In both stages its
 * subjects and sources have other names, so that it takes no message. The names keep the real ones, for whoever comes
 * after a kill.
 */
export type AsideStage = "blocked" | "restored";

const prefixes: Readonly<Record<AsideStage, string>> = { blocked: "_RELIGHT.BLOCKED.", restored: "_RELIGHT.RESTORED." };
/** Matches the subjects of every stream that is set aside, and those of temporary streams. */
export const anyAsideSubject = "_RELIGHT.>";
const stages = Object.keys(prefixes) as readonly AsideStage[];
const sourceSuffix = "_relight_blocked";
const markPrefix = "_RELIGHT.CREATING.";
const maxAgePrefix = "_RELIGHT.MAX_AGE.";
const sidePrefix = "_RELIGHT.KEPT.";
/** Matches the subjects of {@link withSideSubject}. */
export const sideSubjects = `${sidePrefix}>`;

/** A restored stream keeps its sources: they still have what it copies. `config` must not be set aside. Pure. */
export function setAside(config: StreamConfig, stage: AsideStage): StreamConfig {
  const suffix = stage === "blocked" ? sourceSuffix : "";
  return renamed(
    config,
    (subject) => prefixes[stage] + subject,
    (source) => source + suffix,
  );
}

/** Undefined if the stream is open. Pure. */
export function asideStage({ subjects, sources }: StreamConfig): AsideStage | undefined {
  if (sources?.some(({ name }) => name.endsWith(sourceSuffix))) return "blocked";
  return stages.find((stage) => subjects?.some((subject) => subject.startsWith(prefixes[stage])));
}

/** Stops the expiry of a blocked stream's messages. A further subject keeps its `max_age`. Pure. */
export function withoutExpiry(blocked: StreamConfig): StreamConfig {
  const { name, subjects = [], max_age } = blocked;
  if (!max_age || subjects.length === 0) return blocked;
  return { ...blocked, max_age: 0, subjects: [...subjects, `${maxAgePrefix}${name}.${max_age}`] };
}

/** The configuration with its real subjects, sources and `max_age`. Pure. */
export function withoutAside(config: StreamConfig): StreamConfig {
  const stage = asideStage(config);
  if (stage === undefined) return withoutSideSubject(config);
  const maxAgeSubject = config.subjects?.find((subject) => subject.startsWith(maxAgePrefix));
  const maxAge = maxAgeSubject && { max_age: Number(maxAgeSubject.split(".").at(-1)) };
  const subjects = config.subjects?.filter((subject) => !subject.startsWith(markPrefix) && subject !== maxAgeSubject);
  return renamed(
    subjects ? { ...config, subjects, ...maxAge } : config,
    (subject) => (subject.startsWith(prefixes[stage]) ? subject.slice(prefixes[stage].length) : subject),
    (source) => (source.endsWith(sourceSuffix) ? source.slice(0, -sourceSuffix.length) : source),
  );
}

/**
 * Lets an open stream store a message that is published to `prefix` and its subject, which no subscriber of that subject
 * receives. `config` must have no subject transform. Pure.
 */
export function withSideSubject(config: StreamConfig, id: string): { config: StreamConfig; prefix: string } {
  const prefix = `${sidePrefix}${id}.`;
  const subjects = [...(config.subjects ?? []), `${prefix}>`];
  return { config: { ...config, subjects, subject_transform: { src: `${prefix}>`, dest: ">" } }, prefix };
}

/** Returns `config` itself if it has no such subject. Pure. */
export function withoutSideSubject(config: StreamConfig): StreamConfig {
  if (!config.subjects?.some((subject) => subject.startsWith(sidePrefix))) return config;
  const { subject_transform: _, ...plain } = config;
  return { ...plain, subjects: config.subjects.filter((subject) => !subject.startsWith(sidePrefix)) };
}

/** A further subject tells a closed stream that has taken no other stream's place. `config` must be set aside. Pure. */
export const withCreationMark = (config: StreamConfig, mark: string): StreamConfig => ({
  ...config,
  subjects: [...(config.subjects ?? []), markPrefix + mark],
});

/** Set if a restore is creating the stream, or was killed at that. It has nothing but what its backup has. Pure. */
export const creationMark = ({ subjects }: StreamConfig): string | undefined =>
  subjects?.find((subject) => subject.startsWith(markPrefix))?.slice(markPrefix.length);

function renamed(
  config: StreamConfig,
  subject: (name: string) => string,
  source: (name: string) => string,
): StreamConfig {
  const { subjects, sources } = config;
  return {
    ...config,
    ...(subjects && { subjects: subjects.map(subject) }),
    ...(sources && { sources: sources.map((one) => ({ ...one, name: source(one.name) })) }),
  };
}
