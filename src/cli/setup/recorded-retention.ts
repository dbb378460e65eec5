import type { AgentSettings, RepositorySettings } from "../../agent/configuration/settings.ts";
import { identifyConfigured } from "../../agent/configured-site.ts";
import { ignoring } from "../../errors.ts";
import {
  type ConfiguredPolicy,
  readPolicyRecord,
  readRecordedPolicy,
} from "../../maintenance/retention/recorded-policy.ts";
import { Repository } from "../../repository/repository.ts";
import { readSites } from "../../repository/sites/site-list.ts";
import type { Context } from "../../system/context.ts";
import { givenUnlock, storeOf } from "../options/repository-options.ts";

/** The policies that the servers' site has recorded. null: retention is off. Undefined: none is recorded or readable. */
export interface RecordedRetention {
  readonly policy?: ConfiguredPolicy | null | undefined;
  /** What an agent has recorded in the off-site copy. */
  readonly ofCopy?: ConfiguredPolicy | null | undefined;
}

/** `password`: unless the settings name a key. Throws what opening the repositories and connecting throw. */
export async function readRecordedRetention(
  context: Context,
  settings: AgentSettings,
  password: string | undefined,
): Promise<RecordedRetention> {
  const open = async (place: RepositorySettings): Promise<Repository> =>
    Repository.open(await storeOf(place), (password === undefined ? await givenUnlock(place) : { password }) ?? {});
  const whole = await open(settings.repository);
  const sites = await readSites(whole);
  const named = sites.find(({ name }) => name === settings.siteName);
  const site = named ?? (await identifyConfigured(context, whole, settings, { dryRun: true })).site;
  const policy = await readRecordedPolicy(whole.ofSite(site)).catch(ignoring("REPOSITORY_DAMAGED"));

  const [copySettings] = settings.copies;
  const copy = copySettings && (await open(copySettings.repository).catch(ignoring("REPOSITORY_NOT_FOUND")));
  const siteInCopy = copy && (await readSites(copy)).find(({ id }) => id === site.id);
  if (!copy || !siteInCopy) return { policy };
  const record = await readPolicyRecord(copy.ofSite(siteInCopy)).catch(ignoring("REPOSITORY_DAMAGED"));
  return { policy, ofCopy: record?.copiedFrom === undefined ? record?.policy : undefined };
}
