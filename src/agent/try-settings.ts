import { once } from "node:events";
import { createServer } from "node:net";
import { ignoring, RelightError } from "../errors.ts";
import { OpenAccounts } from "../jetstream/accounts/open-accounts.ts";
import { checkRepository, checkSetup } from "../maintenance/check/check-setup.ts";
import type { CheckResult } from "../maintenance/check/setup-check.ts";
import { coveredAccounts, type SiteFacts, siteFactsOf } from "../maintenance/overview/site-facts.ts";
import { formatStreamNames, oneFileHint, outsideTargets } from "../maintenance/overview/uncovered-streams.ts";
import { unmatchedPatternHint } from "../maintenance/retention/unmatched-patterns.ts";
import {
  coverage,
  followedBelowMs,
  readTargets,
  streamMatcher,
  strictestLossMs,
} from "../repository/reports/targets.ts";
import type { Repository } from "../repository/repository.ts";
import { expiryAdvice } from "../repository/store/bucket-rules.ts";
import { nearMisses } from "../source/select-streams.ts";
import { type Context, clockOf, throwIfCancelled } from "../system/context.ts";
import { suspectedList } from "../text/comma-list.ts";
import { didYouMean } from "../text/nearest-name.ts";
import { countText } from "../text/text.ts";
import { type AgentHost, openConfigured } from "./agent-host.ts";
import { agentLogins, userOf } from "./agent-logins.ts";
import type { AgentSettings, RepositorySettings } from "./configuration/settings.ts";
import { identifyConfigured } from "./configured-site.ts";
import { openCopy } from "./copies.ts";
import { withIdentities } from "./named-targets.ts";
import { triedSite, triedUser } from "./tried-accounts.ts";
import { tryDrills } from "./try-drills.ts";
import { type Attempt, missingReceiver, receiverChecks, type Tried, tryAll } from "./try-receivers.ts";
import { lookAtSite, trySystem, uncoveredAccountsText } from "./try-system.ts";

/**
 * Makes the checks of `relight check`, and tries what only an agent's settings name. It makes no backup, raises no
 * alarm, and does not count as a heartbeat. Throws only CANCELLED.
 */
export async function trySettings(
  context: Context,
  settings: AgentSettings,
  host: AgentHost,
): Promise<readonly Tried[]> {
  const { accounts, site, listen, copies } = settings;
  const open = (one: RepositorySettings): Promise<Repository> => openConfigured(host, one);
  let source: Repository | undefined;
  // With all accounts, the checks survey the site themselves.
  let seen = site && !site.allAccounts ? await lookAtSite(context, settings) : undefined;
  let targets = withIdentities(settings.targets, seen);
  let isCovered = coverage(targets);
  let opened: OpenAccounts | undefined;
  const all = await Array.fromAsync(
    checkSetup(context, {
      address: settings.repository.repository,
      openRepository: async () => (source = await open(settings.repository)),
      openAccounts: async () => {
        const logins = site?.allAccounts ? agentLogins(settings) : { users: accounts.map(userOf) };
        opened = await OpenAccounts.open(context, logins, {
          purpose: "backup",
          choose: (survey) => {
            seen = siteFactsOf(survey);
            targets = withIdentities(settings.targets, seen);
            isCovered = coverage(targets);
            return coveredAccounts(seen, targets);
          },
        });
        return opened;
      },
      siteName: settings.siteName,
      allowEmpty: true,
      auditEvents: settings.auditEvents,
      isCovered: (stream) => isCovered(stream),
    }),
  );
  // These say nothing against the file, and an agent that waits for this check should start all the same.
  const warnings = all.filter(({ name, error }) => error && (name === "clocks" || error.code === "STREAM_OFFLINE"));
  const checks = all.map((one) => (warnings.includes(one) ? { ...one, error: undefined } : one));
  const listed = site?.allAccounts
    ? (seen?.identities ?? []).map(({ identity: account, streams }) => ({ account, streams }))
    : checks.flatMap(({ name, listed }) => (name === "server" && listed) || []);
  const found = listed.flatMap(({ account, streams }) => streams.map((stream) => ({ account, stream })));

  const repositories = [...(await triedRepository(context, "repository", checks, source))];
  for (const { name, repository } of copies) {
    const openOther = (): Promise<Repository> => (source ? openCopy(source, repository, open) : open(repository));
    repositories.push(...(await tryCopy(context, `copy to ${name}`, repository, openOther)));
  }
  const ofAccounts = site?.allAccounts
    ? triedSite(checks, opened?.site, isCovered)
    : accounts.flatMap(({ label }) => triedUser(label, checks, isCovered));
  const warned = warnings.map(({ text, error }) => ({ what: "warning", text, warning: error?.hint, error: undefined }));
  // Names count as the file has them: "SHOP/ORDERS" is right if one of the domains has that stream.
  const { streams, exceptions, exclude } = settings.targets;
  const patterns = [...(streams ?? []), ...exceptions.map(({ match }) => match)];
  const named = underAllNames(found, seen);
  // A name may be that of a stream in an account that could not be listed. The failure has its own line.
  const isListComplete = !checks.some(
    ({ name, error, account, listed }) =>
      name === "server" && error && !listed && (!site?.allAccounts || !account || error.code === "SITE_INCOMPLETE"),
  );
  const attempts: Attempt[] = [];
  if (isListComplete && patterns.length > 0) attempts.push(["stream names", async () => tryNames(patterns, named)]);
  if (isListComplete && exclude.length > 0) {
    const excluded = countText(found.filter(streamMatcher(targets.exclude)).length, "stream");
    attempts.push(["exclude", async () => [`${excluded} excluded`, ...tryExcludes(exclude, named)].join("; ")]);
  }
  const system = "system account";
  // An account whose user is refused has not been left out.
  const leftOut = ofAccounts.some(({ error }) => error) ? "" : uncoveredAccountsText(seen, targets, found);
  if (site && !site.allAccounts) attempts.push([system, async () => (await trySystem(context, site)) + leftOut]);
  const warning = "Set `all_accounts: true`, or exclude each of these accounts with a pattern such as 'SHOP/*'.";
  const preparing = host.preparePage(settings);
  const page = await preparing.catch(() => undefined);
  const expiry = page?.certificateWarning(clockOf(context).now());
  attempts.push(
    ...receiverChecks(context, settings, page?.address(listen.port) ?? ""),
    ["listen", () => tryPort(listen)],
    ["web UI", async () => (await preparing).address(listen.port)],
  );
  const ofSite = checks.flatMap(({ name, text, error }) => (name === "site" ? { what: name, text, error } : []));
  const ofPermissions = checks
    .filter(({ name, warning }) => name === "purges" || (name === "permissions" && warning !== undefined))
    .concat(recordedAuditChecks(checks, settings))
    .map(({ name, text, warning }) => ({ what: name, text, warning, error: undefined }));
  const ownSite = source && (await findOwnSite(context, source, settings));
  const tried = [
    ...repositories,
    ...ofAccounts,
    ...ofSite,
    ...warned,
    ...ofPermissions,
    ...(source ? await otherAgent(ownSite, found.filter(isCovered)) : []),
    ...(await tryAll(context, attempts)).map((one) => (one.what === system && leftOut ? { ...one, warning } : one)),
    ...(expiry ? [{ what: "certificate", text: expiry.text, warning: expiry.hint, error: undefined }] : []),
    ...(isListComplete ? unusedRetention(settings, named) : []),
    ...(await tryDrills(settings, source)),
    ...missingReceiver(settings),
  ];
  return tried.map((one) => ({ ...one, text: seen?.names.inText(one.text) ?? one.text }));
}

/** The warning about a stream that records audit events concerns only an agent that uses continuous backup. */
export const recordedAuditChecks = (checks: readonly CheckResult[], { targets }: AgentSettings): CheckResult[] =>
  strictestLossMs(targets) < followedBelowMs ? checks.filter(({ name }) => name === "advisories") : [];

/** Undefined if the site cannot be identified. Throws only CANCELLED. */
async function findOwnSite(
  context: Context,
  whole: Repository,
  settings: AgentSettings,
): Promise<Repository | undefined> {
  // Other checks tell of servers and stores that fail.
  const request = { name: settings.siteName, dryRun: true };
  const found = await identifyConfigured(context, whole, settings, request).catch(ignoring());
  throwIfCancelled(context);
  return found && whole.ofSite(found.site);
}

/** Only a warning, because a file that replaces the last agent's may well cover more. */
async function otherAgent(site: Repository | undefined, covered: readonly Found[]): Promise<readonly Tried[]> {
  const streams = outsideTargets(covered, site && (await readTargets(site)));
  if (streams.length === 0) return [];
  const text = `the previous agent for this site did not back up ${formatStreamNames(streams)}`;
  return [
    {
      what: "streams",
      text,
      warning: `Ignore this warning if this file replaces the previous agent's configuration. ${oneFileHint}`,
      error: undefined,
    },
  ];
}

/** One line for a repository, its key and its store. Throws the first failure of their checks. */
async function describeRepository(checks: readonly CheckResult[], repository: Repository | undefined): Promise<string> {
  const failed = checks.find(({ name, error }) => ["repository", "key", "store"].includes(name) && error);
  if (failed || !repository) throw failed?.error;
  const snapshots = (await repository.snapshots()).length;
  const blind = repository.readsMessages
    ? ""
    : "; this key cannot decrypt messages, so drills and message data verification are disabled";
  return `${repository.store.address}, ${countText(snapshots, "snapshot")}${blind}`;
}

async function triedRepository(
  context: Context,
  what: string,
  checks: readonly CheckResult[],
  repository: Repository | undefined,
): Promise<readonly Tried[]> {
  // An expiry must not keep an agent from starting: new backups are then needed all the more.
  const expiries = checks.flatMap(({ name, text, error }) =>
    name === "bucket" && error ? { what, text, warning: expiryAdvice, error: undefined } : [],
  );
  return [...(await tryAll(context, [[what, () => describeRepository(checks, repository)]])), ...expiries];
}

async function tryCopy(
  context: Context,
  what: string,
  settings: RepositorySettings,
  open: () => Promise<Repository>,
): Promise<readonly Tried[]> {
  let copy: Repository | undefined;
  const checks = checkRepository(context, {
    address: settings.repository,
    openRepository: async () => (copy = await open()),
  });
  return await triedRepository(context, what, await Array.fromAsync(checks), copy);
}

interface Found {
  readonly account: string;
  readonly stream: string;
}

/** A mistyped name would silently leave a stream without its backup or its target. */
function tryNames(patterns: readonly string[], found: readonly Found[]): string {
  const unused = [...new Set(patterns)].filter((pattern) => !found.some(streamMatcher([pattern])));
  if (unused.length === 0) return "every configured name and pattern matches a stream";
  const message = `no stream matches ${unused.join(", ")}`;
  // A pattern is often meant for streams that will be created later.
  if (unused.every((pattern) => pattern.includes("*"))) return `${message} yet`;
  throw new RelightError(
    "STREAM_NOT_FOUND",
    message + didYouMean(unused.find((one) => !one.includes("*")) ?? "", found),
    { hint: "Check the stream names under `include` and `targets` in the configuration file." },
  );
}

/** A name that matches nothing may be for a future stream, unless it has a comma: that is a list without brackets. */
function tryExcludes(patterns: readonly string[], found: readonly Found[]): readonly string[] {
  const list = patterns.find((pattern) => suspectedList(pattern) && !found.some(streamMatcher([pattern])));
  if (list === undefined) return nearMisses(patterns, found);
  throw new RelightError("STREAM_NOT_FOUND", `"${list}" is a single pattern, and it matches no stream`, {
    hint: `To exclude several streams, use a YAML list: ${JSON.stringify(suspectedList(list))}`,
  });
}

/** Only a warning, because the rules may be for a stream that is deleted, or not yet created. */
function unusedRetention({ retention }: AgentSettings, streams: readonly Found[]): readonly Tried[] {
  const patterns = (retention.policy.perStream ?? []).map(({ match }) => match);
  return patterns
    .filter((pattern) => !streams.some(streamMatcher([pattern])))
    .map((pattern) => ({
      what: "retention",
      text: `no stream matches ${pattern}${didYouMean(pattern, streams)}`,
      warning: unmatchedPatternHint,
      error: undefined,
    }));
}

/** Each stream once for each name that a person may give its account. */
function underAllNames(found: readonly Found[], site: SiteFacts | undefined): readonly Found[] {
  const aliases = new Map(site?.identities.map((one) => [one.identity, one.aliases]));
  return found.flatMap(({ account, stream }) =>
    (aliases.get(account) ?? [account]).map((alias) => ({ account: alias, stream })),
  );
}

async function tryPort(listen: AgentSettings["listen"]): Promise<string> {
  const state = (await isPortTaken(listen)) ? "in use (expected if this agent is already running)" : "available";
  return `${listen.host}:${listen.port} is ${state}`;
}

/** Throws USAGE if nobody could listen there. */
export async function isPortTaken({ host, port }: AgentSettings["listen"]): Promise<boolean> {
  const server = createServer();
  try {
    await once(server.listen(port, host), "listening");
    return false;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EADDRINUSE") return true;
    throw new RelightError("USAGE", `cannot listen on ${host}:${port}: ${(error as Error).message}`);
  } finally {
    server.close();
  }
}
