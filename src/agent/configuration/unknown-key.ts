import { plainly } from "./configuration-text.ts";

/** The keys of a section, each with those below it. */
type KeyTree = Readonly<Record<string, { readonly kind: { readonly keys?: KeyTree } }>>;

/** Names from other tools, each with the key that has the same meaning here. */
const synonyms: readonly (readonly [pattern: RegExp, key: string])[] = [
  [/^(?:alerts?|alerting|notifications?|notify)$/, "alarms"],
  [/^(?:ui|webui)$/, "web"],
  [/^repo$/, "repository"],
  [/^passwordcmd$/, "password_command"],
  [/^users$/, "users_file"],
  [/^(?:keepfor|keep(?:hour|day|week|month|year)s|maxage|ttl)$/, "keep_within"],
];

const schedule = /^(?:schedule|interval)$/;

/**
 * The error for a key that a section does not have. A suggestion must not change the meaning, and similar names often
 * mean something else: `include` and `exclude`, `rpo` and `rto`, `no_verify` and `verify`. So this suggests a key only
 * for a known synonym, or for a single typo that has one possible correction. Otherwise it lists the valid keys,
 * unless `listed` shows that an earlier error has done so.
 */
export function unknownKey(name: string, keys: KeyTree, listed: Set<string>): string {
  // What follows the colon may be a password.
  if (name.includes(":")) return `missing space after "${name.split(":")[0]}:"`;
  return `unknown key "${name}"; ${advice(plainly(name.replace(/\s/g, "")), keys, listed)}`;
}

function advice(plainName: string, keys: KeyTree, listed: Set<string>): string {
  if (schedule.test(plainName) && "every" in keys) return 'set the schedule with "every" or "cron"';
  if (schedule.test(plainName) && "backup" in keys)
    return 'set the backup schedule with "every" or "cron" under "backup"';

  // Only beside the retention rules: under `backup`, "daily" would mean a schedule.
  if (`keep_${plainName}` in keys) return `did you mean "keep_${plainName}"?`;

  const synonym = synonyms.find(([pattern]) => pattern.test(plainName))?.[1];
  if (synonym !== undefined) {
    if (synonym in keys) return `did you mean "${synonym}"?`;
    const [parent] = findParents(keys, plainly(synonym));
    if (parent !== undefined) return `did you mean "${synonym}" under "${parent}"?`;
  }

  const parents = findParents(keys, plainName).map((parent) => `"${parent}"`);
  if (parents.length > 0) return `move it under ${parents.join(", ").replace(/, (?!.*, )/, " or ")}`;

  const withPrefix = Object.keys(keys).filter((key) => key.startsWith(`${plainName}_`));
  if (withPrefix.length > 1) return `similar keys: ${withPrefix.join(", ")}`;

  const corrections = findKeys(keys, (known) => differByOneTypo(known, plainName));
  if (corrections.length === 1) return `did you mean "${corrections[0]}"?`;
  const list = Object.keys(keys).join(", ");
  if (listed.has(list)) return "see the valid keys above";
  listed.add(list);
  return `valid keys: ${list}`;
}

const findKeys = (keys: KeyTree, matches: (plainName: string) => boolean): readonly string[] =>
  Object.keys(keys).filter((name) => matches(plainly(name)));

const findParents = (keys: KeyTree, plainName: string): readonly string[] =>
  Object.entries(keys)
    .filter(([, { kind }]) => findKeys(kind.keys ?? {}, (known) => known === plainName).length > 0)
    .map(([parent]) => parent);

/** One letter is inserted, deleted or replaced, or two adjacent letters are swapped. */
function differByOneTypo(first: string, second: string): boolean {
  let common = 0;
  while (common < first.length && first[common] === second[common]) common++;
  const a = first.slice(common);
  const b = second.slice(common);
  const isSwap = a[0] === b[1] && a[1] === b[0] && a.slice(2) === b.slice(2);
  return isSwap || a.slice(1) === b.slice(1) || a.slice(1) === b || a === b.slice(1);
}
