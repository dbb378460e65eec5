/**
 * Joins the two sources of a probe. An account's API lists all its streams, including offline ones, but needs that
 * account's credentials. The system account sees every account, but only the replicas on running servers.
 *
 * A standalone server in the same JetStream domain can answer an account's requests in the cluster's place. Such
 * responses are not trusted.
 */
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { unfinishedRestore } from "../../jetstream/unfinished-restore.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { nameList } from "../../text/text.ts";
import { nameless, type ObservedAccount, type UnopenedAccount } from "../state/cluster-state.ts";
import { isKnown, isUnknown, type Known, knownOr } from "../state/known.ts";
import type { ObservedStream } from "../state/observed-stream.ts";
import type { AccountView, StreamView } from "./account-view.ts";
import { describeConsumers } from "./describe-consumers.ts";
import { describeStream, type StreamEvidence, type StreamReplica, toStreamSettings } from "./describe-stream.ts";
import type { AccountDetail } from "./server-answers.ts";
import type { SystemView } from "./system-view.ts";

export interface AccountsEvidence {
  readonly system: Known<SystemView>;
  /** What the accounts reported that Relight has credentials of. */
  readonly asked: readonly AskedAccount[];
  /** Accounts that Relight failed to connect to. */
  readonly unopened?: readonly UnopenedAccount[] | undefined;
  readonly timeoutMs: number;
}

export interface AskedAccount {
  readonly api: JetStreamApi;
  readonly view: AccountView;
}

/** Streams whose consumers are asked for at a time. */
const concurrency = 16;

/** All known accounts: those of the credentials, those that could not be opened, and those with a stream on any server. */
export async function describeAccounts(evidence: AccountsEvidence): Promise<readonly ObservedAccount[]> {
  const { system, asked, unopened = [] } = evidence;
  const replicaIndex = indexReplicas(system);
  const askedByName = new Map<string, AskedAccount>();
  for (const askedAccount of asked) {
    const name = knownOr(identifyAccount(system, askedAccount.view), nameless);
    // Two credentials of one account get the same answers.
    if (!askedByName.has(name)) askedByName.set(name, askedAccount);
  }
  const names = new Set([...replicaIndex.keys(), ...askedByName.keys(), ...unopened.map(({ account }) => account)]);
  const observed: ObservedAccount[] = [];
  for (const name of [...names].sort()) {
    // An account without JetStream has no streams to show.
    if (askedByName.get(name)?.view.withoutJetStream && !replicaIndex.has(name)) continue;
    observed.push(await describeAccount(name, replicaIndex.get(name) ?? new Map(), askedByName.get(name), evidence));
  }
  return observed;
}

async function describeAccount(
  account: string,
  replicasByStream: ReadonlyMap<string, readonly StreamReplica[]>,
  asked: AskedAccount | undefined,
  { system, timeoutMs }: AccountsEvidence,
): Promise<ObservedAccount> {
  const view = asked?.view;
  const standaloneServers = isKnown(system) ? system.alone : [];
  const streamNames = [...new Set([...namesFromResponses(view, standaloneServers), ...replicasByStream.keys()])].sort();
  const streams: ObservedStream[] = new Array(streamNames.length);
  await inParallel([...streamNames.entries()], concurrency, async ([index, name]) => {
    const replicas: Known<readonly StreamReplica[]> = isUnknown(system) ? system : (replicasByStream.get(name) ?? []);
    const response = trustedResponse(view?.streams.get(name), standaloneServers);
    streams[index] = await describeWithConsumers({ account, name, ...response, replicas }, asked?.api, timeoutMs);
  });
  return { name: account, inventory: describeInventory(view, standaloneServers), streams };
}

/** The streams that the account was asked for, except deleted ones and those for which a standalone server answered. */
function namesFromResponses(view: AccountView | undefined, standaloneServers: readonly string[]): readonly string[] {
  return [...(view?.streams ?? [])]
    .filter(([, { answer, info }]) => answer.kind !== "not-found" && !isFromStandalone(standaloneServers, info))
    .map(([name]) => name);
}

/** Adds a stream's consumers, and any unfinished restore. `api` is undefined without the account's credentials. */
async function describeWithConsumers(
  evidence: Omit<StreamEvidence, "consumers">,
  api: JetStreamApi | undefined,
  timeoutMs: number,
): Promise<ObservedStream> {
  const { name, info, replicas } = evidence;
  const config = info?.config ?? knownOr(replicas, []).find(({ detail }) => detail.config)?.detail.config;
  // If no living server holds the stream, nobody can answer for its consumers either.
  const hasNoReplica = info === undefined && api !== undefined && isKnown(replicas) && replicas.length === 0;
  const consumers = hasNoReplica
    ? ({ unseen: "no-answer" } as const)
    : await describeConsumers({
        stream: name,
        settings: config ? toStreamSettings(config) : { unseen: "no-answer" },
        replicas,
        streamLeader: info?.cluster?.leader,
        api,
        mayHaveConsumers: !api || info === undefined || info.state.consumer_count > 0,
        timeoutMs,
      });
  const apiIfResponding = info === undefined ? undefined : api;
  const unfinished = config && (await unfinishedRestore(apiIfResponding, config));
  const stream = describeStream({ ...evidence, consumers });
  return unfinished ? { ...stream, unfinished } : stream;
}

/** Whether an answer came from one of the servers that run JetStream by themselves. */
function isFromStandalone(standaloneServers: readonly string[], info: StreamInfo | undefined): boolean {
  return standaloneServers.includes(info?.cluster?.leader ?? "");
}

function trustedResponse(response: StreamView | undefined, standaloneServers: readonly string[]): StreamView {
  if (isFromStandalone(standaloneServers, response?.info)) {
    return { answer: { kind: "refused", detail: "a server outside this cluster responded" } };
  }
  return response ?? { answer: { kind: "not-asked" } };
}

/** Whether the account's stream list is complete, or else why that is unknown. */
function describeInventory(
  view: AccountView | undefined,
  standaloneServers: readonly string[],
): ObservedAccount["inventory"] {
  if (!view) return { unseen: "no-account-credential" };
  if (isUnknown(view.names)) return view.names;
  if (standaloneServers.length === 0) return "complete";
  const detail = `the response may have come from ${nameList(standaloneServers)} (standalone JetStream in the same domain as this cluster)`;
  return { unseen: "not-told", detail };
}

/**
 * The account of a credential. Servers before 2.10 do not report it. Then it is the only account whose streams have the
 * same names and creation times, if there is exactly one.
 */
export function identifyAccount(system: Known<SystemView>, { account, streams }: AccountView): Known<string> {
  if (isKnown(account)) return account;
  const answeredStreams = [...streams].flatMap(([name, { info }]) => (info ? [{ name, created: info.created }] : []));
  if (answeredStreams.length === 0) return account;
  const hasAllStreams = (replicas: ReadonlyMap<string, readonly StreamReplica[]>): boolean =>
    answeredStreams.every(({ name, created }) => replicas.get(name)?.some(({ detail }) => detail.created === created));
  const [match, ...otherMatches] = [...indexReplicas(system)]
    .filter(([, replicas]) => hasAllStreams(replicas))
    .map(([name]) => name);
  return match !== undefined && otherMatches.length === 0 ? match : account;
}

type ReplicaIndex = Map<string, Map<string, StreamReplica[]>>;

/** The replicas that servers reported, by account and stream. */
function indexReplicas(system: Known<SystemView>): ReplicaIndex {
  const replicaIndex: ReplicaIndex = new Map();
  for (const { ping, jsz } of isKnown(system) ? system.servers : []) {
    for (const account of isKnown(jsz) ? (jsz.account_details ?? []) : []) {
      const streams = replicaIndex.get(accountKey(account)) ?? new Map<string, StreamReplica[]>();
      replicaIndex.set(accountKey(account), streams);
      for (const detail of account.stream_detail ?? []) {
        const replicas = streams.get(detail.name) ?? [];
        replicas.push({ server: ping.server.name, detail });
        streams.set(detail.name, replicas);
      }
    }
  }
  return replicaIndex;
}

/** Names of the streams of one account that any server holds. */
export function hostedStreamNames(system: Known<SystemView>, account: string): readonly string[] {
  return [...(indexReplicas(system).get(account)?.keys() ?? [])];
}

/** In operator mode, servers report a display name and an id. Only the id matches what the account itself reports. */
function accountKey({ id, name }: AccountDetail): string {
  return id || name;
}
