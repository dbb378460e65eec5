import type { AccountNames } from "../../jetstream/accounts/account-names.ts";
import { getServerSettings, type Remote } from "../../jetstream/accounts/server-settings.ts";
import { isLeaf, type SiteLeaf, type SiteServer, splitIdentity } from "../../jetstream/accounts/site.ts";
import { isDeletedAccount } from "../../repository/sites/continue-site.ts";
import type { RecordedSite } from "../../repository/sites/site-records.ts";
import { type Presence, type StreamEntry, wasPresent } from "../../repository/snapshots/snapshot.ts";
import { formatHostPort, type KnownServer, type Link } from "./server-config.ts";

type Entry = Pick<StreamEntry, "account"> & Presence;

/** The servers that a site needs again. */
export interface KnownServers {
  /** They have told their settings. */
  readonly seen: readonly KnownServer[];
  /** Leaf nodes that do not share the system account. Only their connections are known. */
  readonly unseen: readonly KnownServer[];
}

/** The connections of deleted accounts are left out, and so are leaf nodes that had no others. Pure. */
export function knownServers(site: RecordedSite, names: AccountNames, entries: readonly Entry[]): KnownServers {
  const deleted = new Set(site.accounts.filter(isDeletedAccount).map(({ id }) => id));
  const seen = site.servers.flatMap((server): KnownServer | [] => {
    const { host, port, leaf, system_account: system = site.systemAccount } = getServerSettings(server);
    const all = (leaf?.remotes ?? []).map((remote) => linkOf(site, names, remote));
    const links = all.filter(({ account }) => !deleted.has(account));
    if (links.length < all.length && links.every(({ account }) => account === system)) return [];
    const fileAccounts = accountsInFile(site, server)?.filter((id) => !deleted.has(id));
    return { ...server, links, fileAccounts, isNamed: server.name !== `${host}:${port}` };
  });
  const leaves = unseenLeaves(site, entries).filter(({ account }) => !deleted.has(account));
  const byLeaf = Map.groupBy(leaves, ({ name, domain, account }) => name ?? `leaf-${domain ?? names.nameOf(account)}`);
  return { seen, unseen: [...byLeaf].map(([name, own]) => unseenServer(site, names, name, own)) };
}

function accountsInFile({ operators, accounts }: RecordedSite, server: SiteServer): readonly string[] | undefined {
  const own = getServerSettings(server);
  if (own.operators) return undefined;
  if (own.system_account !== undefined) return own.accounts ?? [];
  // An older record does not say which server has an operator.
  const linked = (own.leaf?.remotes ?? []).map(({ local_account = "$G" }) => local_account);
  const inFiles = accounts.filter(({ jwt }) => jwt === null).map(({ id }) => id);
  const hasFile = operators.length === 0 || (isLeaf(server) && linked.some((id) => inFiles.includes(id)));
  return hasFile ? inFiles.filter((id) => id !== "$G") : undefined;
}

/** A server tells the addresses of its hub without their scheme. */
function linkOf({ servers }: RecordedSite, names: AccountNames, remote: Remote): Link {
  const { local_account: account = "$G", urls = [], tls_timeout, deny } = remote;
  const hubs = servers.map(getServerSettings);
  const isAt = (url: string, listener: { readonly port?: number } | undefined): boolean =>
    url.endsWith(`:${listener?.port}`);
  const schemeOf = (url: string): string => {
    const { websocket } = hubs.find((hub) => isAt(url, hub.websocket)) ?? {};
    if (!websocket) return "nats";
    return websocket.no_tls ? "ws" : "wss";
  };
  const hasCertificate = hubs.some(({ leaf }) => leaf?.tls_verify && urls.some((url) => isAt(url, leaf)));
  return {
    account,
    deny,
    name: account === "$G" ? "leaf" : names.nameOf(account),
    urls: urls.map((url) => `${schemeOf(url)}://${url}`),
    tls: tls_timeout ? { hasCertificate } : undefined,
  };
}

/** Those that were connected at the last backup, and the domains that only accounts and backups name. */
function unseenLeaves({ servers, accounts }: RecordedSite, entries: readonly Entry[]): readonly SiteLeaf[] {
  const connected = servers.flatMap(({ leaves = [] }) => leaves);
  const named = [
    ...accounts.flatMap(({ id, domains }) => domains.map(({ domain }) => ({ account: id, domain }))),
    ...entries.filter(wasPresent).map(({ account }) => splitIdentity(account)),
  ];
  const others = named.flatMap(({ account, domain }): SiteLeaf | [] => {
    if (domain === null || servers.some((one) => one.domain === domain)) return [];
    return { account, domain, name: connected.find((one) => one.domain === domain)?.name ?? null };
  });
  return [
    ...new Map([...connected, ...others].map((one) => [`${one.name} ${one.domain} ${one.account}`, one])).values(),
  ];
}

function unseenServer(site: RecordedSite, names: AccountNames, name: string, own: readonly SiteLeaf[]): KnownServer {
  const hubs = site.servers.map(getServerSettings).filter(({ leaf }) => leaf?.port);
  const urls = hubs.map(({ leaf: { host = "", port = 0 } = {} }) => {
    return `nats://${formatHostPort(["", "0.0.0.0", "::"].includes(host) ? "localhost" : host, port)}`;
  });
  const { leaf: { tls_required, tls_verify = false } = {} } = hubs[0] ?? {};
  const ids = [...new Set(own.map(({ account }) => account))];
  // The name of its own account is unknown. One account needs none.
  const links = ids.map((id): Link => {
    const shown = names.nameOf(id);
    const tls = tls_required ? { hasCertificate: tls_verify } : undefined;
    return { account: ids.length > 1 ? shown : "$G", name: shown, urls: [...new Set(urls)], tls };
  });
  return {
    name,
    links,
    isNamed: true,
    version: "",
    cluster: null,
    tags: [],
    jetstream: null,
    domain: own.find(({ domain }) => domain !== null)?.domain ?? null,
    fileAccounts: ids.length > 1 ? links.map(({ account }) => account) : [],
    // It has no users yet, so only its own host may reach it.
    settings: { host: "127.0.0.1", port: -1, max_payload: hubs[0]?.max_payload },
  };
}
