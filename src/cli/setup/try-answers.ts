import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { agentLogins, userOf } from "../../agent/agent-logins.ts";
import type { AgentSettings } from "../../agent/configuration/settings.ts";
import { withIdentities } from "../../agent/named-targets.ts";
import { receiverChecks, type Tried } from "../../agent/try-receivers.ts";
import { recordedAuditChecks } from "../../agent/try-settings.ts";
import { refuseSeveralSites } from "../../backup/site/stray-accounts.ts";
import { ignoring, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { OpenAccounts } from "../../jetstream/accounts/open-accounts.ts";
import { checkAccounts } from "../../maintenance/check/check-accounts.ts";
import type { CheckResult } from "../../maintenance/check/setup-check.ts";
import { coveredAccounts, siteFactsOf } from "../../maintenance/overview/site-facts.ts";
import { namesKey, notEncrypted } from "../../repository/not-encrypted.ts";
import type { Unlock } from "../../repository/packs/keys.ts";
import { seenPassword } from "../../repository/packs/seen-password.ts";
import { Repository } from "../../repository/repository.ts";
import { probeStore } from "../../repository/store/probe-store.ts";
import type { Store } from "../../repository/store/store.ts";
import type { Context } from "../../system/context.ts";
import { normalizeLocation, serverOf } from "../options/configured-locations.ts";
import { givenUnlock, hasKey, storeOf } from "../options/repository-options.ts";

interface TriedServer {
  readonly text: string;
  readonly notes?: readonly Tried[];
}

/** Makes the checks of `relight check` for the accounts, and describes them. Throws the first failure. */
export async function tryServer(context: Context, settings: AgentSettings): Promise<TriedServer> {
  const logins = settings.site?.allAccounts ? agentLogins(settings) : { users: settings.accounts.map(userOf) };
  await using open = await OpenAccounts.open(context, logins, {
    purpose: "backup",
    choose: (survey) => {
      const site = siteFactsOf(survey);
      return coveredAccounts(site, withIdentities(settings.targets, site));
    },
  });
  const checks = await Array.fromAsync(checkAccounts(context, open, { allowEmpty: true, auditEvents: false }, []));
  const failed = checks.find(({ error }) => error && error.code !== "STREAM_OFFLINE");
  if (failed?.error && settings.site?.allAccounts) {
    const hint = `Pass a user of the account with ${Flag.accountContext}, add the account's signing key to the ${Flag.signingKeys} directory, or skip the account with ${Flag.exclude}.`;
    const { code, message } = failed.error;
    const text = `account ${open.site?.names.inText(failed.account ?? "")}: ${message}`;
    throw new RelightError(code, text, {
      cause: failed.error,
      hint: code === "NO_CREDENTIALS" ? hint : failed.error.hint,
    });
  }
  if (settings.accounts.length > 1 && !settings.site?.allAccounts) refuseAmongSeveral(checks);
  if (failed) throw failed.error;
  if (!settings.site?.allAccounts) refuseSeveralSites(open.sessions.map(({ session }) => session));
  const notes = recordedAuditChecks(checks, settings).map(({ name, text, warning }) => {
    return { what: name, text: open.site?.names.inText(text) ?? text, warning, error: undefined };
  });
  if (settings.site?.allAccounts) return { text: "all accounts are accessible", notes };
  const servers = checks.flatMap(({ name, text }) => (name === "server" ? text : []));
  return { text: servers.join("; ") || "connected", notes };
}

/** Throws the first fault of one of several contexts, with its name. */
function refuseAmongSeveral(checks: readonly CheckResult[]): void {
  const accounts = new Set<string>();
  for (const { name, account: label, error, listed } of checks) {
    if (error && error.code !== "STREAM_OFFLINE") {
      const text = label && !error.message.includes(label) ? `${label}: ${error.message}` : error.message;
      throw new RelightError(error.code, text, { cause: error, hint: error.hint });
    }
    if (name !== "server" || !listed) continue;
    if (accounts.has(listed.account)) {
      const hint = "Specify only one context per account.";
      throw new RelightError("USAGE", `${label}: another context already uses account ${listed.account}`, { hint });
    }
    accounts.add(listed.account);
    if (listed.streams.length === 0) {
      const hint =
        "Omit the account until it has a stream. An empty account raises an alarm, because it can indicate wrong credentials.";
      throw new RelightError("NO_STREAMS", `${label}: account ${listed.account} has no streams`, { hint });
    }
  }
}

/** Tries the way to each receiver, and alerts nobody. Throws the first failure. */
export async function tryReceivers(context: Context, settings: AgentSettings): Promise<string> {
  const texts = await Array.fromAsync(receiverChecks(context, settings, ""), async ([what, attempt]) =>
    what === "heartbeat" ? `heartbeat: ${await attempt()}` : await attempt(),
  );
  return texts.join("; ");
}

export interface TriedPlace {
  readonly text: string;
  /** It has no repository yet. */
  readonly isEmpty: boolean;
  /** What the password file has to hold. Undefined if the answers name a key, or the repository needs none. */
  readonly password: string | undefined;
}

interface PasswordSources {
  /** An earlier run may have left it. */
  readonly passwordFile: string;
  readonly ask?: (() => Promise<string>) | undefined;
}

/** Writes a small object there, and opens the repository if there is one. Throws WRONG_KEY, and the store's errors. */
export async function tryPlace(
  { repository }: AgentSettings,
  sources: PasswordSources,
  dryRun: boolean,
): Promise<TriedPlace> {
  const store = await storeOf(repository);
  const config = await Repository.readConfig(store).catch(ignoring("REPOSITORY_NOT_FOUND"));
  if (hasKey(repository) && config?.encryption === "none") throw notEncrypted(store);
  const needsFile = !namesKey(repository) && config?.encryption !== "none";
  const password = needsFile ? await choosePassword(sources, config && store.address) : undefined;
  const unlock = password === undefined ? await givenUnlock(repository) : { password };
  return { ...(await tryStore(store, Boolean(config), unlock, dryRun)), password };
}

/** The same for the place of a second copy, which gets the repository's key. Throws USAGE too. */
export async function tryCopy(
  { repository, copies: [copy] }: AgentSettings,
  password: string | undefined,
  dryRun: boolean,
): Promise<Pick<TriedPlace, "text" | "isEmpty">> {
  if (!copy) return { text: "", isEmpty: false };
  const [own, other] = [repository, copy.repository].map((one) => `${normalizeLocation(one.repository)}/`) as [
    string,
    string,
  ];
  const isSameServer = serverOf(repository) === serverOf(copy.repository);
  if (isSameServer && (own.startsWith(other) || other.startsWith(own)))
    throw new RelightError("USAGE", "the off-site copy and the repository must not overlap", {
      hint: "Specify a different location for the copy.",
    });
  const store = await storeOf(copy.repository);
  const config = await Repository.readConfig(store).catch(ignoring("REPOSITORY_NOT_FOUND"));
  if (config?.encryption === "none" && (password !== undefined || hasKey(repository))) throw notEncrypted(store);
  const unlock = password === undefined ? await givenUnlock(repository) : { password };
  return await tryStore(store, Boolean(config), unlock, dryRun);
}

async function tryStore(
  store: Store,
  hasRepository: boolean,
  unlock: Unlock | undefined,
  dryRun: boolean,
): Promise<Pick<TriedPlace, "text" | "isEmpty">> {
  await (hasRepository ? Repository.open(store, unlock ?? {}) : Repository.refuseUsed(store));
  if (!dryRun) await probeStore(store);
  const state = hasRepository
    ? `contains a repository${dryRun ? "" : " and is writable"}`
    : `is empty${dryRun ? "" : " and writable"}`;
  const text = `${store.address} ${state}`;
  return { text, isEmpty: !hasRepository };
}

/** `existing`: the address of the repository that it has to open. */
async function choosePassword({ passwordFile, ask }: PasswordSources, existing: string | undefined): Promise<string> {
  const inVariable = (await givenUnlock({}))?.password;
  const inFile = existsSync(passwordFile) ? (await givenUnlock({ passwordFile }))?.password : undefined;
  if (inVariable && inFile && seenPassword(inVariable) !== seenPassword(inFile)) {
    throw new RelightError("USAGE", `RELIGHT_PASSWORD and ${passwordFile} contain different passwords`, {
      hint: `Unset RELIGHT_PASSWORD, or specify a configuration file in another directory with ${Flag.agentConfig}.`,
    });
  }
  const password = inFile ?? inVariable ?? (existing ? await ask?.() : strongPassword());
  if (password !== undefined) return password;
  throw new RelightError("WRONG_KEY", `the existing repository at ${existing} requires a password`, {
    hint: `Pass ${Flag.passwordFile}, or specify an empty location.`,
  });
}

/** 128 bits, in groups that can be read aloud and typed on any keyboard. */
export const strongPassword = (): string => Array.from({ length: 8 }, () => randomBytes(2).toString("hex")).join("-");
