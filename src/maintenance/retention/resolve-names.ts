import { RelightError } from "../../errors.ts";
import { hintWith } from "../../hints/hint.ts";
import { shellCommand, suggested } from "../../hints/shell-command.ts";
import type { Repository } from "../../repository/repository.ts";
import { lastBackups } from "../../repository/retention/backup-histories.ts";
import { readSiteRecord, withAccountKeys } from "../../repository/sites/site-records.ts";
import { keyOf, latestEntries } from "../../repository/snapshots/latest-entries.ts";
import { matchesStreamName } from "../../source/select-streams.ts";
import { didYouMean } from "../../text/nearest-name.ts";
import { shortCommaList } from "../../text/text.ts";
import { expandAccountPattern } from "../overview/account-patterns.ts";
import { siteFactsOf } from "../overview/site-facts.ts";
import type { ConfiguredPolicy } from "./recorded-policy.ts";

/**
 * Replaces the account names in the patterns of stream rules with identities. Throws if the site record is damaged: a
 * pattern that matched nothing would leave its streams with the global policy.
 */
export async function resolveAccountNames<Policy extends ConfiguredPolicy>(
  repository: Repository,
  policy: Policy,
): Promise<Policy> {
  const { perStream = [] } = policy;
  const record = perStream.some(({ match }) => match.includes("/")) ? await readSiteRecord(repository) : undefined;
  if (record === undefined) return policy;
  const accounts = new Set([...(await latestEntries(repository)).values()].map(({ account }) => account));
  const site = siteFactsOf(record, [...accounts]);
  return {
    ...policy,
    perStream: perStream.flatMap((rules) =>
      expandAccountPattern(rules.match, site).map((match) => ({ ...rules, match })),
    ),
  };
}

/**
 * Turns typed names and patterns into those of `ForgetPolicy.streams`. Throws STREAM_NOT_FOUND for one that matches no
 * backup, and USAGE for a name that several accounts have.
 */
export async function resolveStreamNames(repository: Repository, typed: readonly string[]): Promise<readonly string[]> {
  const entries = [...(await lastBackups(repository, await repository.snapshots())).values()].map(({ entry }) => entry);
  const keys = new Set(entries.map(keyOf));
  const resolved = await Array.fromAsync(typed, async (name) => {
    if (keys.has(name)) return [name];
    const patterns = await withAccountKeys(repository, [name], entries);
    const matches = entries.filter((entry) => patterns.some((pattern) => matchesStreamName(entry, pattern))).map(keyOf);
    if (matches.length === 0) {
      throw new RelightError("STREAM_NOT_FOUND", `no backups found for ${name}${didYouMean(name, entries)}`, {
        hint: hintWith`List the streams with: ${suggested`relight show latest`}`,
      });
    }
    if (name.includes("*")) return patterns;
    if (matches.length === 1) return matches;
    const choices = shortCommaList(matches.map((key) => shellCommand`${key}`));
    throw new RelightError("USAGE", `stream ${name} exists in more than one account or domain`, {
      hint: `Specify the full stream name: ${choices}. To select all matches, use ${shellCommand`${`*/${name.split("/").at(-1)}`}`}.`,
    });
  });
  return resolved.flat();
}
