import { once } from "node:events";
import { createServer } from "node:net";
import { accountName } from "../backup/repository/account-name.ts";
import { probeAsSystem } from "../cluster/observe/system-view.ts";
import { isKnown } from "../cluster/state/known.ts";
import { RelightError } from "../errors.ts";
import { connect } from "../jetstream/connection/connect.ts";
import type { SiteFacts } from "../maintenance/overview/site-facts.ts";
import { coverage, streamMatcher } from "../repository/reports/targets.ts";
import type { Repository } from "../repository/repository.ts";
import { probeStore } from "../repository/store/probe-store.ts";
import { nearMisses } from "../source/select-streams.ts";
import { didYouMean } from "../text/nearest-name.ts";
import { countText } from "../text/text.ts";
import { type AgentHost, openAccount, openConfigured } from "./agent-host.ts";
import type { AgentSettings, RepositorySettings } from "./configuration/settings.ts";
import { resolveSite, type SiteSettings } from "./configuration/site.ts";
import { openCopy } from "./copies.ts";
import { withIdentities } from "./named-targets.ts";
import { type Attempt, receiverChecks, type Tried, tryAll } from "./try-receivers.ts";
import { leftOutText, lookAtSite, trySite } from "./try-site.ts";

/** Tries all that the settings name. It makes no backup, raises no alarm, and does not count as a heartbeat. */
export async function trySettings(
  settings: AgentSettings,
  host: AgentHost,
  signal: AbortSignal,
): Promise<readonly Tried[]> {
  const { accounts, site, listen, copies } = settings;
  const open = (one: RepositorySettings): Promise<Repository> => openConfigured(host, one);
  let source: Repository | undefined;
  const found: Found[] = [];
  const ofSite = site?.allAccounts ? await trySite(settings, signal) : undefined;
  const seen = ofSite ? ofSite.site : site && (await lookAtSite(settings, signal));
  const targets = withIdentities(settings.targets, seen);
  for (const { identity: account, streams } of ofSite?.site?.identities ?? []) {
    for (const stream of streams) found.push({ account, stream });
  }
  // Names count as the file has them: "SHOP/ORDERS" is right if one of the domains has that stream.
  const { streams, exceptions, exclude } = settings.targets;
  const patterns = [...(streams ?? []), ...exceptions.map(({ match }) => match)];
  const named = (): readonly Found[] => underAllNames(found, seen);
  // This never fails, because a stream that is left out may not exist yet.
  const tryExclusions = async (): Promise<string> => {
    const leftOut = countText(found.filter(streamMatcher(targets.exclude)).length, "stream");
    return [`leaves out ${leftOut}`, ...nearMisses(exclude, named())].join("; ");
  };
  const preparing = host.preparePage(settings);
  const attempts: readonly Attempt[] = [
    [
      "repository",
      async () => {
        source = await open(settings.repository);
        return await tryRepository(source);
      },
    ],
    ...copies.map(({ name, repository }) => {
      const opened = (): Promise<Repository> => (source ? openCopy(source, repository, open) : open(repository));
      return [`copy to ${name}`, async () => await tryRepository(await opened())] as const;
    }),
    ...(ofSite?.tried ?? []).map(
      ({ what, text, error }): Attempt => [what, () => (error ? Promise.reject(error) : Promise.resolve(text))],
    ),
    ...(ofSite ? [] : accounts).map((account) => {
      return [account.label, () => tryAccount({ targets }, account, found, signal)] as const;
    }),
    ...(patterns.length === 0 ? [] : [["stream names", async () => tryNames(patterns, named())] as const]),
    ...(exclude.length === 0 ? [] : [["exclude", tryExclusions] as const]),
    ...(site && !ofSite
      ? [
          [
            site.systemCreds ? "system creds" : "system context",
            async () => (await trySystem(site, signal)) + leftOutText(seen, targets, found),
          ] as const,
        ]
      : []),
    ...receiverChecks(settings, (await preparing.catch(() => undefined))?.address(listen.port) ?? "", signal),
    ["listen", () => tryPort(listen)],
    ["page", async () => (await preparing).address(listen.port)],
  ];
  const tried = await tryAll(attempts, signal);
  return tried.map((one) => ({ ...one, text: seen?.names.inText(one.text) ?? one.text }));
}

async function tryRepository(repository: Repository): Promise<string> {
  await probeStore(repository.store);
  const snapshots = (await repository.snapshots()).length;
  const blind = repository.readsMessages
    ? ""
    : "; this key reads no messages, so the agent runs no drills and verifies no message data";
  return `${repository.store.address}, ${countText(snapshots, "snapshot")}${blind}`;
}

interface Found {
  readonly account: string;
  readonly stream: string;
}

/** A mistyped name would silently leave a stream without its backup or its target. */
function tryNames(patterns: readonly string[], found: readonly Found[]): string {
  const unused = patterns.filter((pattern) => !found.some(streamMatcher([pattern])));
  if (unused.length === 0) return "each one matches a stream";
  const message = `no stream matches ${unused.join(", ")}`;
  // A pattern is often meant for streams that will be created later.
  if (unused.every((pattern) => pattern.includes("*"))) return `${message} yet`;
  throw new RelightError(
    "STREAM_NOT_FOUND",
    message + didYouMean(unused.find((one) => !one.includes("*")) ?? "", found),
    { hint: "Correct the names in `streams` and `targets`." },
  );
}

/** Each stream once for each name that a person may give its account. */
function underAllNames(found: readonly Found[], site: SiteFacts | undefined): readonly Found[] {
  const aliases = new Map(site?.identities.map((one) => [one.identity, one.aliases]));
  return found.flatMap(({ account, stream }) =>
    (aliases.get(account) ?? [account]).map((alias) => ({ account: alias, stream })),
  );
}

/** Adds the streams of the account to `found`. */
async function tryAccount(
  { targets }: Pick<AgentSettings, "targets">,
  account: AgentSettings["accounts"][number],
  found: Found[],
  signal: AbortSignal,
): Promise<string> {
  await using session = await openAccount(account, signal);
  const name = await accountName(session.api);
  const streams = await session.api.streamNames();
  for (const stream of streams) found.push({ account: name, stream });
  const covered = streams.filter((stream) => coverage(targets)({ account: name, stream })).length;
  if (covered > 0) return `account ${name}, backs up ${covered} of ${countText(streams.length, "stream")}`;
  const hint =
    streams.length > 0
      ? "Correct `streams` and `exclude`."
      : "Check the credentials: they may belong to another account.";
  throw new RelightError(
    "NO_STREAMS",
    `account ${name} has ${countText(streams.length, "stream")}, and none is backed up`,
    {
      hint,
    },
  );
}

async function trySystem(site: SiteSettings, signal: AbortSignal): Promise<string> {
  const connection = await connect(resolveSite(site).system, { signal });
  try {
    const view = await probeAsSystem(connection, { signal });
    if (isKnown(view)) return `sees ${countText(view.servers.length, "server")}`;
    throw new RelightError("PERMISSION_DENIED", "its user sees no servers: it does not belong to the system account");
  } finally {
    await connection.close();
  }
}

async function tryPort({ host, port }: AgentSettings["listen"]): Promise<string> {
  const server = createServer();
  try {
    await once(server.listen(port, host), "listening");
    return `${host}:${port} is free`;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EADDRINUSE")
      return `${host}:${port} is in use, which is fine if this agent is already running`;
    throw new RelightError("USAGE", `cannot listen on ${host}:${port}: ${(error as Error).message}`);
  } finally {
    server.close();
  }
}
