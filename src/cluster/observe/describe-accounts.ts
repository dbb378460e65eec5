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
import { describeStream, type StreamReplica, toStreamSettings } from "./describe-stream.ts";
import type { AccountDetail } from "./server-answers.ts";
import type { SystemView } from "./system-view.ts";

export interface AccountsEvidence {
  readonly system: Known<SystemView>;
  /** What the accounts reported that Relight has credentials of. */
  readonly asked: readonly AskedAccount[];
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
  const held = heldByAccount(system);
  const own = new Map<string, AskedAccount>();
  for (const one of asked) {
    const name = knownOr(ownAccount(system, one.view), nameless);
    // Two credentials of one account get the same answers.
    if (!own.has(name)) own.set(name, one);
  }
  // In operator mode servers call an account by its nametag and by its id, and the account calls itself by its id.
  const names = new Set([...held.keys(), ...own.keys(), ...unopened.map(({ account }) => account)]);
  const observed: ObservedAccount[] = [];
  for (const name of [...names].sort()) {
    // An account without JetStream has no streams to show.
    if (own.get(name)?.view.withoutJetStream && !held.has(name)) continue;
    observed.push(await describeAccount(name, held.get(name) ?? new Map(), own.get(name), evidence));
  }
  return observed;
}

async function describeAccount(
  account: string,
  held: ReadonlyMap<string, readonly StreamReplica[]>,
  asked: AskedAccount | undefined,
  { system, timeoutMs }: AccountsEvidence,
): Promise<ObservedAccount> {
  const { api, view } = asked ?? {};
  const alone = isKnown(system) ? system.alone : [];
  const names = view ? listedBy(alone, view.names) : ({ unseen: "no-account-credential" } as const);
  const known = [...(view?.streams ?? [])].filter(([name, { info }]) => held.has(name) || !isFrom(alone, info));
  // A stream of the earlier probe that no server holds any more was deleted.
  const told = known.filter(([, { answer }]) => answer.kind !== "not-found");
  const all = [...new Set([...told.map(([name]) => name), ...held.keys()])].sort();
  const streams: ObservedStream[] = new Array(all.length);
  await inParallel([...all.entries()], concurrency, async ([index, name]) => {
    const replicas: Known<readonly StreamReplica[]> = isUnknown(system) ? system : (held.get(name) ?? []);
    const own: StreamView = view?.streams.get(name) ?? { answer: { kind: "not-asked" } };
    const { answer, info }: StreamView = isFrom(alone, own.info) ? { answer: elsewhere } : own;
    const config = info?.config ?? knownOr(replicas, []).find(({ detail }) => detail.config)?.detail.config;
    // If no living server holds the stream, nobody can answer for its consumers either.
    const dead = info === undefined && view !== undefined && isKnown(replicas) && replicas.length === 0;
    const consumers = dead
      ? ({ unseen: "no-answer" } as const)
      : await describeConsumers({
          stream: name,
          settings: config ? toStreamSettings(config) : { unseen: "no-answer" },
          replicas,
          home: info?.cluster?.leader,
          api,
          mayHaveSome: !view || info === undefined || info.state.consumer_count > 0,
          timeoutMs,
        });
    const unfinished = config && (await unfinishedRestore(info && api, config));
    const stream = describeStream({ account, name, answer, info, replicas, consumers });
    streams[index] = unfinished ? { ...stream, unfinished } : stream;
  });
  return { name: account, inventory: isKnown(names) ? "complete" : names, streams };
}

/** Whether an answer came from one of the servers that run JetStream by themselves. */
function isFrom(alone: readonly string[], info: StreamInfo | undefined): boolean {
  return alone.includes(info?.cluster?.leader ?? "");
}

const elsewhere = { kind: "refused", detail: "a server outside this cluster responded" } as const;

/** The stream list, or unknown if a server outside this cluster may have answered instead. */
function listedBy(alone: readonly string[], names: Known<readonly string[]>): Known<readonly string[]> {
  if (alone.length === 0 || isUnknown(names)) return names;
  const detail = `the response may have come from ${nameList(alone)} (standalone JetStream in the same domain as this cluster)`;
  return { unseen: "not-told", detail };
}

/**
 * The account of a credential. Servers before 2.10 do not report it. Then it is the only account whose streams have the
 * same names and creation times, if there is exactly one.
 */
export function ownAccount(system: Known<SystemView>, { account, streams }: AccountView): Known<string> {
  if (isKnown(account)) return account;
  const told = [...streams].flatMap(([name, { info }]) => (info ? [{ name, created: info.created }] : []));
  const fitting = [...heldByAccount(system)].filter(([, own]) =>
    told.every(({ name, created }) => own.get(name)?.some(({ detail }) => detail.created === created)),
  );
  const [only] = fitting;
  return told.length > 0 && fitting.length === 1 && only ? only[0] : account;
}

type Held = Map<string, Map<string, StreamReplica[]>>;

/** The replicas that servers reported, by account and stream. */
function heldByAccount(system: Known<SystemView>): Held {
  const held: Held = new Map();
  for (const { ping, jsz } of isKnown(system) ? system.servers : []) {
    for (const account of isKnown(jsz) ? (jsz.account_details ?? []) : []) {
      const streams = held.get(accountKey(account)) ?? new Map<string, StreamReplica[]>();
      held.set(accountKey(account), streams);
      for (const detail of account.stream_detail ?? []) {
        const replicas = streams.get(detail.name) ?? [];
        replicas.push({ server: ping.server.name, detail });
        streams.set(detail.name, replicas);
      }
    }
  }
  return held;
}

/** Names of the streams of one account that any server holds. */
export function heldStreams(system: Known<SystemView>, account: string): readonly string[] {
  return [...(heldByAccount(system).get(account)?.keys() ?? [])];
}

function accountKey({ id, name }: AccountDetail): string {
  return id || name;
}
