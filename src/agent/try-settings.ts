import { once } from "node:events";
import { createServer } from "node:net";
import { accountName } from "../backup/repository/account-name.ts";
import { probeAsSystem } from "../cluster/observe/system-view.ts";
import { isKnown } from "../cluster/state/known.ts";
import { asRelightError, RelightError } from "../errors.ts";
import { connect } from "../jetstream/connection/connect.ts";
import { resolveConnectionSettings } from "../jetstream/connection/resolve-connection-settings.ts";
import type { Repository } from "../repository/repository.ts";
import { coverage, streamMatcher } from "../repository/targets.ts";
import { countText } from "../text.ts";
import { type AgentHost, openAccount, openConfigured } from "./agent-host.ts";
import { type AgentSettings, accountEnvironment, type RepositorySettings } from "./configuration/settings.ts";
import { openCopy } from "./copies.ts";
import { plainMessage } from "./notifications/messages.ts";
import { publishAlarms, reasonOf } from "./notifications/request.ts";

/** Something that the configuration names, and what came of trying it. */
export interface Tried {
  readonly what: string;
  /** "account APP, 38 streams"; of a failure its message. */
  readonly text: string;
  readonly error: RelightError | undefined;
}

/** Tries all that the settings name. It makes no backup, raises no alarm, and does not count as a heartbeat. */
export async function trySettings(
  settings: AgentSettings,
  host: AgentHost,
  signal: AbortSignal,
): Promise<readonly Tried[]> {
  const { accounts, systemContext, alarms, heartbeat, listen, copies } = settings;
  const open = (one: RepositorySettings): Promise<Repository> => openConfigured(host, one);
  let source: Repository | undefined;
  const found: Found[] = [];
  const patterns = [...(settings.targets.streams ?? []), ...settings.targets.exceptions.map(({ match }) => match)];
  const { subject } = alarms;
  const attempts: (readonly [what: string, attempt: () => Promise<string>])[] = [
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
    ...accounts.map((account) => {
      return [account.label, () => tryAccount(settings, account, found, signal)] as const;
    }),
    ...(patterns.length === 0 ? [] : [["stream names", async () => tryNames(patterns, found)] as const]),
    ...(subject === undefined ? [] : [["alarm subject", () => trySubject(settings, subject, signal)] as const]),
    ...(systemContext === undefined ? [] : [["system context", () => trySystem(systemContext, signal)] as const]),
    ...[...(alarms.slack ?? []), ...(alarms.alertmanager ?? []), ...(alarms.webhook ?? [])].map((address, index) => {
      return [`alarms ${index + 1}`, () => tryAddress(address, signal)] as const;
    }),
    ...(heartbeat === undefined ? [] : [["heartbeat", () => tryAddress(heartbeat, signal)] as const]),
    ["listen", () => tryPort(listen)],
    ["page", async () => (await host.preparePage(settings)).address(listen.port)],
  ];
  const tried: Tried[] = [];
  for (const [what, attempt] of attempts) {
    try {
      tried.push({ what, text: await attempt(), error: undefined });
    } catch (thrown) {
      signal.throwIfAborted();
      const error = asRelightError(thrown);
      tried.push({ what, text: error.message, error });
    }
  }
  return tried;
}

async function tryRepository(repository: Repository): Promise<string> {
  // Reading the store's clock writes an object, so this also tests the permission to write.
  await repository.store.now();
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
  throw new RelightError("STREAM_NOT_FOUND", message, { hint: "Correct the names in `streams` and `targets`." });
}

/** Only a publish shows whether the user may publish, so this sends a message that lists no alarms. */
async function trySubject({ accounts }: AgentSettings, subject: string, signal: AbortSignal): Promise<string> {
  await using session = await openAccount(accounts[0] as AgentSettings["accounts"][number], signal);
  await publishAlarms(session, subject, JSON.stringify(plainMessage({ began: [], ended: [] })));
  return `the agent may publish to ${subject}`;
}

/** Adds the streams of the account to `found`. */
async function tryAccount(
  { targets }: AgentSettings,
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

async function trySystem(context: string, signal: AbortSignal): Promise<string> {
  const connection = await connect(resolveConnectionSettings({ context }, accountEnvironment()), { signal });
  try {
    const view = await probeAsSystem(connection, { signal });
    if (isKnown(view)) return `sees ${countText(view.servers.length, "server")}`;
    throw new RelightError("PERMISSION_DENIED", "its user sees no servers: it does not belong to the system account");
  } finally {
    await connection.close();
  }
}

/** Sends OPTIONS, which has no side effects. Any answer below 500 shows that the receiver is reachable. */
async function tryAddress(address: string, signal: AbortSignal): Promise<string> {
  const { host } = new URL(address);
  try {
    const limit = AbortSignal.any([signal, AbortSignal.timeout(10_000)]);
    const { status } = await fetch(address, { method: "OPTIONS", redirect: "manual", signal: limit });
    if (status < 500) return `${host} answers`;
    throw new Error(`status ${status}`);
  } catch (error) {
    throw new RelightError("CONNECT_FAILED", `${host} cannot be reached: ${reasonOf(error)}`, {
      hint: "Check the address, and that this host can reach it.",
    });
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
