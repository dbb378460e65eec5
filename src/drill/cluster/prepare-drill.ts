import type { NatsConnection } from "@nats-io/nats-core";
import { backupAccount } from "../../backup/account/backup-account.ts";
import { mergeLedgerFile } from "../../cluster/ledger/ledger-file.ts";
import { readClusterState } from "../../cluster/observe/observe-cluster.ts";
import { RelightError } from "../../errors.ts";
import { connect, openSettingsSession } from "../../jetstream/connection/connect.ts";
import { resolveConnectionSettings } from "../../jetstream/connection/resolve-connection-settings.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import type { Session } from "../../jetstream/session.ts";
import type { Context, EventContext } from "../../system/context.ts";
import { ResourceStack } from "../../system/resource-stack.ts";
import { stopwatch } from "../../system/stopwatch.ts";
import { readStreamContent, type StreamContent } from "../read-stream.ts";
import type { LocalCluster } from "../servers/local-cluster.ts";
import type { DrillEvent } from "./drill-report.ts";
import { type DrillStream, homesOf, loadStream } from "./drill-streams.ts";

/** The streams before the loss: their content and their servers. */
export interface PreparedDrill {
  readonly before: readonly StreamContent[];
  readonly homes: ReadonlyMap<string, readonly string[]>;
  /** The name of the spare, if there is one. */
  readonly spare: string | null;
  readonly seconds: { readonly load: number; readonly backup: number };
}

export interface DrillSetup {
  readonly streams: readonly DrillStream[];
  readonly hasSpare: boolean;
  readonly backups: string;
  /** The file that records what the streams hold, and on which servers. */
  readonly ledger: string;
  readonly tool: string;
}

/** Loads the streams, adds the spare if there is one, and backs up the account. Throws what these steps throw. */
export async function prepareDrill(
  context: EventContext<DrillEvent>,
  cluster: LocalCluster,
  { session, system }: DrillSessions,
  { streams, hasSpare, backups, ledger, tool }: DrillSetup,
): Promise<PreparedDrill> {
  const { api } = session;
  const sinceStart = stopwatch(context);
  for (const stream of streams) await loadStream(context, api, stream);
  const before: StreamContent[] = [];
  const homes = new Map<string, readonly string[]>();
  for (const { name, replicas } of streams) {
    const content = await readStreamContent(context, session, name);
    before.push(content);
    homes.set(name, homesOf(content.info));
    context.onEvent?.({
      kind: "loaded",
      stream: name,
      replicas,
      messages: content.outline.sequences.count,
      consumers: content.consumers.length,
      homes: homesOf(content.info),
    });
  }
  const load = sinceStart();
  // Added after the streams were placed, so that it has none of them.
  const spare = hasSpare ? (await cluster.add()).name : null;
  if (spare !== null) {
    await cluster.ready();
    context.onEvent?.({ kind: "spare", server: spare });
  }

  const sinceBackup = stopwatch(context);
  const bytes = await backUp(context, session, { directory: backups, tool });
  const backup = sinceBackup();
  context.onEvent?.({ kind: "backed-up", streams: streams.length, bytes, seconds: backup });
  await remember(context, ledger, api, system);
  return { before, homes, spare, seconds: { load, backup } };
}

async function backUp(
  { signal }: Context,
  session: Session,
  options: { readonly directory: string; readonly tool: string },
): Promise<number> {
  const { results } = await backupAccount(session, { ...options, signal });
  let bytes = 0;
  for (const result of results) {
    if (result.status === "failed") throw result.error;
    bytes += result.result.manifest.archive.bytes;
  }
  return bytes;
}

/** Fills the ledger as `relight cluster status` does. Nobody can say where an R1 stream was once its server is dead. */
async function remember({ signal }: Context, path: string, api: JetStreamApi, system: NatsConnection): Promise<void> {
  const clusterState = await readClusterState({ account: api, system, gapMs: 0, signal });
  const { streams } = await mergeLedgerFile(path, clusterState);
  if (streams.every(({ counters }) => counters !== null)) return;
  throw new RelightError("SERVER_START_FAILED", "the test cluster was not healthy before the simulated failure");
}

/** The connections to the drill's cluster. */
export interface DrillSessions extends AsyncDisposable {
  readonly session: Session;
  readonly system: NatsConnection;
}

/** Connects to the given servers as the ordinary user and as the system user. Ignores the environment. */
export async function openDrillSessions(
  { signal }: Context,
  urls: readonly string[],
  password: string,
): Promise<DrillSessions> {
  const environment = {};
  const server = urls.join(",");
  await using opening = new ResourceStack();
  const settings = resolveConnectionSettings({ server, context: false, user: "app", password }, environment);
  const session = opening.use(await openSettingsSession(settings, { environment, signal }));
  const asSystem = resolveConnectionSettings({ server, context: false, user: "sys", password }, environment);
  const system = await connect(asSystem, { environment, signal });
  opening.defer(() => system.close());
  const resources = opening.move();
  return { session, system, [Symbol.asyncDispose]: () => resources.disposeAsync() };
}
