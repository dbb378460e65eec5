import { isMap } from "yaml";
import { type ConfiguredPolicy, hasStreamRules } from "../../maintenance/retention/recorded-policy.ts";
import type { FileTargets } from "../../repository/reports/targets.ts";
import { type ConfigurationText, nameOf, plainly } from "./configuration-text.ts";
import {
  accountKeys,
  choiceKeys,
  copyPlaceKeys,
  keepKeys,
  keys,
  parallelKeys,
  placeKeys,
  promiseKeys,
  siteKeys,
  siteNameKeys,
  streamRetentionKeys,
} from "./keys.ts";
import { type Keys, named, optional, section, type Values } from "./kinds.ts";
import { copyPolicy, parseKeepRules, repositoryPolicy, retentionIsOffText } from "./retention.ts";
import { copyRepositoryOf, exceptionsOf, type RepositorySettings, repositoryOf } from "./settings.ts";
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

export const readRepository = (text: ConfigurationText): RepositorySettings => repositoryOf(readPart(text, placeKeys));

export const readSiteName = (text: ConfigurationText): string | undefined => readPart(text, siteNameKeys).site;

/** The further repositories. */
export function readCopies(text: ConfigurationText): readonly RepositorySettings[] {
  const copies = optional(named("", section(copyPlaceKeys, { amongOthers: true })), "", "");
  const given = readPart(text, { ...placeKeys, copies });
  return [...(given.copies?.values() ?? [])].map((copy) => copyRepositoryOf(copy, given));
}

export function readConnections(text: ConfigurationText): Connections {
  const connections = connectionsOf(readPart(text, { ...accountKeys, ...siteKeys }), text);
  text.throwFaults();
  return connections;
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

/** Whether an entry of `targets` has the key `retention`. Never throws. */
export function setsStreamRetention(text: ConfigurationText): boolean {
  const targets = text.nodeAt(["targets"]);
  const entries = isMap(targets) ? targets.items.map(({ value }) => text.follow(value)) : [];
  return entries.some((entry) => isMap(entry) && entry.items.some(({ key }) => plainly(nameOf(key)) === "retention"));
}

/** The policy of the copy whose address `isCopy` accepts, or else of the main repository. null: it keeps everything. */
export function readRetention(text: ConfigurationText, isCopy: (address: string) => boolean): ConfiguredPolicy | null {
  const entriesOf = <Known extends Keys>(known: Known) =>
    optional(named("", section(known, { amongOthers: true })), "", "");
  const values = readPart(text, {
    retention: keys.retention,
    targets: entriesOf(streamRetentionKeys),
    copies: entriesOf({ repository: copyPlaceKeys.repository, ...keepKeys }),
  });
  const isRetentionOn = values.retention.every !== Number.POSITIVE_INFINITY;
  if (!isRetentionOn && hasStreamRules(repositoryPolicy(values))) text.wrong(["retention"], retentionIsOffText);
  text.throwFaults();
  const copy = [...(values.copies?.values() ?? [])].find(({ repository }) => isCopy(repository));
  if (copy) return copyPolicy(values, copy, { isRetentionOn }) ?? null;
  return isRetentionOn || parseKeepRules(values.retention) ? repositoryPolicy(values) : null;
}
