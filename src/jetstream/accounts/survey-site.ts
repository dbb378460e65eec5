import { ignoring, isRelightError, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { claimsOf } from "./account-jwt.ts";
import { isAccountKey } from "./account-key.ts";
import { readJwts } from "./read-jwts.ts";
import type { SiteAccount, SiteGap, SiteLeaf, SiteSurvey } from "./site.ts";
import { type LeafLink, type Sender, type ServerSurvey, surveyServer } from "./survey-server.ts";
import { answerIn, askOne, gather, type SystemLink } from "./system-requests.ts";

/**
 * Asks every server for its settings, accounts and streams. What does not answer is in `gaps`.
 *
 * Throws PERMISSION_DENIED, also for a user of another account, and CONNECTION_LOST.
 */
export async function surveySite(link: SystemLink): Promise<SiteSurvey> {
  const gaps: SiteGap[] = [];
  const servers: ServerSurvey[] = [];
  const senders = new Map<string, Sender>();
  const askNew = async (isPatient: boolean): Promise<void> => {
    const fresh = (await ping(link, isPatient)).filter(({ id }) => !senders.has(id));
    for (const sender of fresh) senders.set(sender.id, sender);
    await inParallel(fresh, 8, async (sender) => {
      try {
        servers.push(await surveyServer(link, sender));
      } catch (error) {
        if (!isRelightError(error, "TIMEOUT", "API_ERROR")) throw error;
        gaps.push({ about: `server ${sender.name}`, text: `failed to list streams: ${error.message}` });
      }
    });
  };
  await askNew(false);
  if (senders.size === 0) throw notSystem();
  // A slow server gets a second chance.
  if (silentServers(servers, [...senders.values()]).length > 0) await askNew(true);
  gaps.push(...silentServers(servers, [...senders.values()]));
  servers.sort((a, b) => (a.server.name < b.server.name ? -1 : 1));

  const operators = [...new Set(servers.flatMap((one) => one.operators))].sort();
  const own = servers.find(({ sender }) => sender.id === link.system.info?.server_id) ?? servers[0];
  const { jwts, listsAll, unlisted } = operators.length > 0 ? await readJwts(link, servers) : configured(servers);
  const domains = streamsByDomain(servers);
  const leaves = await unseenLeaves(link, servers, [...senders.values()]);
  for (const { account, domain } of [...leaves.values()].flat()) if (domain !== null) add(domains, account, domain, []);
  const accounts = [...new Set([...jwts.keys(), ...domains.keys()])].sort().map((id): SiteAccount => {
    const jwt = jwts.get(id) ?? null;
    if (jwt === null && isAccountKey(id)) gaps.push({ about: id, text: "no server returned the account JWT" });
    const served = [...(domains.get(id) ?? [])].map(([domain, streams]) => ({ domain, streams: [...streams].sort() }));
    served.sort((a, b) => ((a.domain ?? "") < (b.domain ?? "") ? -1 : 1));
    return { id, name: (jwt && claimsOf(jwt).name) || id, jwt, domains: served };
  });
  return {
    operators,
    accounts,
    gaps,
    listsAll,
    unlisted,
    systemAccount: own?.systemAccount ?? null,
    servers: servers.map((one) => (leaves.has(one) ? { ...one.server, leaves: leaves.get(one) } : one.server)),
  };
}

const notSystem = (): RelightError =>
  new RelightError("PERMISSION_DENIED", "no server responded to system account requests from this user", {
    hint: `Specify a system account user with ${Flag.systemCreds}, ${Flag.systemContext} or ${Flag.systemUser}.`,
  });

interface Pong {
  readonly server: Sender;
  /** It also counts servers that died in the last minutes, and lacks those that have just come. */
  readonly statsz?: { readonly active_servers?: number };
}

async function ping(link: SystemLink, isPatient: boolean): Promise<readonly Sender[]> {
  const patienceMs = Math.min(link.timeoutMs, 2_000);
  const pongs: Pong[] = [];
  await gather(link, "$SYS.REQ.SERVER.PING", (answers) => {
    pongs.push(...answers.slice(pongs.length).map((answer) => answerIn<Pong>(answer)));
    const expected = Math.max(...pongs.map(({ statsz }) => statsz?.active_servers ?? Number.POSITIVE_INFINITY));
    return isPatient || pongs.length < expected ? patienceMs : 50;
  });
  return pongs.flatMap(({ server }) => server ?? []);
}

/** The members of meta groups and the leaf nodes of the system account that have not answered. Pure. */
function silentServers(servers: readonly ServerSurvey[], senders: readonly Sender[]): readonly SiteGap[] {
  const heard = new Set(senders.map(({ name }) => name));
  const text = "the server did not respond, so its streams are unknown";
  const named = (names: readonly (string | undefined)[]): readonly SiteGap[] =>
    [...new Set(names)].flatMap((name) => (name && !heard.has(name) ? [{ about: `server ${name}`, text }] : []));
  const groups = Map.groupBy(
    servers.filter(({ meta }) => meta),
    ({ server }) => server.domain,
  );
  const members = [...groups].flatMap(([domain, group]) => {
    const silent = named(group.flatMap(({ meta }) => meta?.replicas?.map(({ name }) => name) ?? []));
    const size = Math.max(...group.map(({ meta }) => meta?.cluster_size ?? 0));
    const answering = senders.filter((one) => (one.domain || null) === domain).length;
    if (silent.length > 0 || answering >= size) return silent;
    // Without a leader, nobody names the members.
    const about = `cluster ${group[0]?.server.cluster}`;
    return [{ about, text: `only ${answering} of ${size} servers responded, so the stream list is incomplete` }];
  });
  const leafs = servers.flatMap((one) => one.leafs.filter(({ account }) => account === one.systemAccount));
  return [...new Map([...members, ...named(leafs.map(({ name }) => name))].map((gap) => [gap.about, gap])).values()];
}

function configured(servers: readonly ServerSurvey[]): Awaited<ReturnType<typeof readJwts>> {
  const ids = servers.flatMap(({ loaded }) => loaded).filter((id) => id !== "$G");
  return { jwts: new Map(ids.map((id) => [id, undefined])), listsAll: true };
}

/** The names of streams by account and domain. */
type Domains = Map<string, Map<string | null, Set<string>>>;

function streamsByDomain(servers: readonly ServerSurvey[]): Domains {
  const domains: Domains = new Map();
  for (const { server, streams } of servers) {
    for (const [id, names] of streams) add(domains, id, server.domain, names);
  }
  return domains;
}

function add(domains: Domains, id: string, domain: string | null, names: readonly string[]): void {
  const own = domains.get(id) ?? new Map<string | null, Set<string>>();
  domains.set(id, own.set(domain, new Set([...(own.get(domain) ?? []), ...names])));
}

/** A leaf node that does not share the system account answers nothing, but it subscribes to the API of its domain. */
async function unseenLeaves(
  link: SystemLink,
  servers: readonly ServerSurvey[],
  senders: readonly Sender[],
): Promise<ReadonlyMap<ServerSurvey, readonly SiteLeaf[]>> {
  const heard = new Set(senders.map(({ name }) => name));
  const seen = new Set(senders.map(({ domain }) => domain));
  const asks = servers.flatMap((server) => {
    const unheard = server.leafs.filter(
      ({ name = "", account }) => !heard.has(name) && account !== server.systemAccount,
    );
    return [...new Set(unheard.map(({ account }) => account))].map((account) => ({ server, account }));
  });
  type Leaf = LeafLink & { readonly subscriptions_list?: readonly string[] | null };
  const found = new Map<ServerSurvey, Map<string, SiteLeaf>>();
  await inParallel(asks, 4, async ({ server, account }) => {
    const asking = askOne<{ readonly leafs?: readonly Leaf[] | null }>(link, server.sender.id, "LEAFZ", {
      account,
      subscriptions: true,
    });
    for (const { name = "", is_spoke, subscriptions_list: subjects } of (await asking.catch(ignoring("API_ERROR")))
      ?.leafs ?? []) {
      if (heard.has(name)) continue;
      const named = (subjects ?? []).flatMap(
        (subject) => /^\$JS\.([^.*>]+)\.API\.(?:STREAM\.)?>$/.exec(subject)?.[1] ?? [],
      );
      const domains = [...new Set(named)].filter((domain) => !seen.has(domain));
      // A server without a name makes one up at each start. Behind a hub, the leaf nodes of others have no name here.
      const isOwn = !is_spoke && domains.length <= 1 && !/^(N[A-Z2-7]{55})?$/.test(name);
      for (const domain of domains.length > 0 || is_spoke ? domains : [null]) {
        const leaf = { name: isOwn ? name : null, domain, account };
        found.set(server, (found.get(server) ?? new Map()).set(JSON.stringify(leaf), leaf));
      }
    }
  });
  const sorted = (own: ReadonlyMap<string, SiteLeaf>): SiteLeaf[] =>
    [...own.keys()].sort().flatMap((key) => own.get(key) ?? []);
  return new Map([...found].map(([server, own]) => [server, sorted(own)]));
}
