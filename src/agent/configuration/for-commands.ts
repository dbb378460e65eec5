import { isMap } from "yaml";
import type { FilePolicy } from "../../maintenance/retention/resolve-policy.ts";
import { namesKey } from "../../repository/not-encrypted.ts";
import type { CopyTarget, FileTargets } from "../../repository/reports/targets.ts";
import { type ConfigurationText, nameOf } from "./configuration-text.ts";
import {
  accountKeys,
  type Configuration,
  choiceKeys,
  configurationKind,
  copyKeys,
  copyPlaceKeys,
  keepKeys,
  keys,
  parallelKeys,
  placeKeys,
  promiseKeys,
  repositoryKeys,
  siteKeys,
  siteNameKeys,
} from "./keys.ts";
import { findUnknownKeys, type Keys, named, optional, section, type Values } from "./kinds.ts";
import { parseKeepRules } from "./retention.ts";
import {
  type AgentSettings,
  checkedWork,
  copyRepositoryOf,
  copyScheduleOf,
  copyTargetOf,
  exceptionsOf,
  pageSettingsOf,
  type RepositorySettings,
  repositoryOf,
} from "./settings.ts";
import { type Connections, connectionsOf } from "./site.ts";

/**
 * Reads only these keys. A restore must not fail for a key that it does not use, such as a webhook whose variable only
 * the agent has. Throws CONFIGURATION_INVALID.
 */
function readPart<Known extends Keys>(text: ConfigurationText, known: Known): Values<Known> {
  const values = section(known, { amongOthers: true }).read(text.root, text);
  text.throwFaults();
  return values as Values<Known>;
}

/**
 * Call this before a command acts on the file. `readPart` skips the keys that it does not know, so a misspelt
 * `include` or `js_domain` would otherwise select other streams without a word. Throws CONFIGURATION_INVALID.
 */
export function checkKeyNames(text: ConfigurationText): void {
  findUnknownKeys(configurationKind, text.root, text);
  text.throwFaults();
}

export const readRepository = (text: ConfigurationText): RepositorySettings => repositoryOf(readPart(text, placeKeys));

export const readSiteName = (text: ConfigurationText): string | undefined => readPart(text, siteNameKeys).site;

/** The further repositories. */
export function readCopies(text: ConfigurationText): readonly RepositorySettings[] {
  const copies = optional(named("", section(copyPlaceKeys, { amongOthers: true })), "", "");
  const given = readPart(text, { ...placeKeys, copies });
  return [...(given.copies?.values() ?? [])].map((copy) => copyRepositoryOf(copy, given));
}

export function readCopyNames(text: ConfigurationText): readonly string[] {
  const copies = text.nodeAt(["copies"]);
  return isMap(copies) ? copies.items.map(({ key }) => nameOf(key)) : [];
}

/** One of `readCopyNames`. A fault in another copy, or in the main repository's location, does not matter. */
export function readCopy(text: ConfigurationText, name: string): RepositorySettings {
  const copies = text.nodeAt(["copies"]);
  const node = isMap(copies) ? copies.items.find(({ key }) => nameOf(key) === name)?.value : undefined;
  const copy = section(copyPlaceKeys, { amongOthers: true }).read(node, text, name) as Values<typeof copyPlaceKeys>;
  text.throwFaults();
  const own = repositoryOf(copy);
  return namesKey(own) ? own : copyRepositoryOf(copy, { ...readPart(text, repositoryKeys), repository: "" });
}

export function readConnections(text: ConfigurationText): Connections {
  checkKeyNames(text);
  const connections = connectionsOf(readPart(text, { ...accountKeys, ...siteKeys }), text);
  text.throwFaults();
  return connections;
}

/** Where the web UI is, and whether it has users. */
export function readWebAddress(text: ConfigurationText): Pick<AgentSettings, "listen" | "page"> {
  checkKeyNames(text);
  const { listen, web } = readPart(text, { listen: keys.listen, web: keys.web });
  return { listen, page: pageSettingsOf(web) };
}

/** Which streams are backed up. */
export const readChoice = (text: ConfigurationText): Values<typeof choiceKeys> => readPart(text, choiceKeys);

export function readBackupParallel(text: ConfigurationText): number | undefined {
  // A malformed schedule must not fail a manual backup.
  if (!isMap(text.nodeAt(["backup"]))) return undefined;
  const backup = optional(section(parallelKeys, { amongOthers: true }), "", "");
  return readPart(text, { backup }).backup?.parallel;
}

export function readFileTargets(text: ConfigurationText): FileTargets {
  const given = readPart(text, { ...choiceKeys, ...promiseKeys });
  const loseAtMostMs = given.rpo;
  const choice = { streams: given.include ?? null, exclude: given.exclude ?? [] };
  return { ...choice, exceptions: exceptionsOf(given), ...(loseAtMostMs !== undefined && { loseAtMostMs }) };
}

/** How often the copies are due. */
export function readCopyTargets(text: ConfigurationText): readonly CopyTarget[] {
  const keysOfCopy = section(copyKeys, { only: ["repository", "every", "cron", "timezone"] });
  const { copies = [] } = readPart(text, { copies: optional(named("", keysOfCopy), "", "") });
  return [...copies].map(([name, copy]) => copyTargetOf(name, copy.repository, copyScheduleOf(name, copy, text)));
}

/**
 * The policy of the copy that `isCopy` accepts, or else of the main repository. It refuses what the agent
 * refuses in `retention` and `targets`, and every unknown key that could be a misplaced rule. Throws CONFIGURATION_INVALID.
 */
export function readRetention(text: ConfigurationText, isCopy: (address: string, name: string) => boolean): FilePolicy {
  const keepNames = Object.keys(keepKeys) as (keyof typeof keepKeys)[];
  const copies = optional(named("offsite", section(copyKeys, { only: ["repository", ...keepNames] })), "", "");
  // The backup schedule decides whether a retention period is too short.
  const kind = section({ ...keys, copies }, { only: ["retention", "targets", "copies", "backup", "rpo"] });
  const values = kind.read(text.root, text) as Configuration;
  text.throwFaults();
  const settings = checkedWork(values, text);
  text.throwFaults();
  const { path } = text;
  const copy = settings.copies.find(({ repository, name }) => isCopy(repository.repository, name));
  if (copy) return { path, policy: copy.policy ?? null, isScheduled: copy.policy !== undefined };
  const isScheduled = settings.targets.retainedWithinMs !== null;
  return {
    path,
    policy: isScheduled || parseKeepRules(values.retention) ? settings.retention.policy : null,
    isScheduled,
  };
}
