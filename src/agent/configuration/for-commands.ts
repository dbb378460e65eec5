import type { FileTargets } from "../../repository/reports/targets.ts";
import type { ConfigurationText } from "./configuration-text.ts";
import { accountKeys, choiceKeys, copyPlaceKeys, placeKeys, promiseKeys, siteKeys, siteNameKeys } from "./keys.ts";
import { type Keys, named, optional, section, type Values } from "./kinds.ts";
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

export function readFileTargets(text: ConfigurationText): FileTargets {
  const given = readPart(text, { ...choiceKeys, ...promiseKeys });
  const loseAtMostMs = given["lose at most"];
  const choice = { streams: given.streams ?? null, exclude: given.exclude ?? [] };
  return { ...choice, exceptions: exceptionsOf(given), ...(loseAtMostMs !== undefined && { loseAtMostMs }) };
}
