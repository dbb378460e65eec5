import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { credsAuthenticator, type NatsConnection, nkeys } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import { freePorts } from "../../../../src/drill/servers/free-ports.ts";
import { LocalServer, type LocalServerOptions } from "../../../../src/drill/servers/local-server.ts";
import { eventually } from "../../eventually.ts";
import { jsRequest } from "../../js-request.ts";
import { externalOf, SiteAccount } from "../../site/site-account.ts";
import { signJwt, writeSeed } from "../../site/site-keys.ts";
import type { Installation, InstallationKind, Tenant } from "./installation.ts";

/** Where an installation is started. `resources` stops its servers and closes its connections. */
export interface Host {
  readonly version: string;
  /** The home directory of Relight's commands. It gets the contexts of the nats CLI. */
  readonly home: string;
  readonly resources: AsyncDisposableStack;
}

export function startInstallation(kind: InstallationKind, host: Host): Promise<Installation> {
  const starters = {
    single: startSingleAccount,
    accounts: startSeveralAccounts,
    operator: startOperatorMode,
    leaves: startHubWithLeaves,
    regions: startTwoRegions,
  };
  return starters[kind](host);
}

const allAccountsFlags = ["--system-context", "sys", "--all-accounts"];
const shopAndBankFlags = ["--context", "shop", "--account-context", "bank", ...allAccountsFlags];
const bankFromShop = externalOf("BANK", "SHOP");

/** SHOP may copy the streams of BANK. */
const shopAndBankConfig = `
  accounts {
    SHOP { jetstream: enabled, users: [{ user: shop, password: shop }], imports: [
      { service: { account: BANK, subject: "$JS.API.CONSUMER.>" }, to: "${bankFromShop.api}.CONSUMER.>" },
      { service: { account: BANK, subject: "$JS.FC.>" } },
      { stream: { account: BANK, subject: "${bankFromShop.deliver}.>" } }] }
    BANK { jetstream: enabled, users: [{ user: bank, password: bank }], exports: [
      { service: "$JS.API.CONSUMER.>", response_type: Stream },
      { service: "$JS.FC.>" },
      { stream: "${bankFromShop.deliver}.>" }] }
    SYS { users: [{ user: sys, password: sys }] }
  }
  system_account: SYS
  authorization { timeout: 60 }`;

/** Relight knows one account and no system account. The decoys belong to an account that it does not back up. */
async function startSingleAccount(host: Host): Promise<Installation> {
  const servers = [await startServer(host, { name: "n1", config: shopAndBankConfig })];
  const victim = await openTenant(host, "BANK", servers, passwordLogin("bank"));
  const neighbor = await openTenant(host, "SHOP", servers, passwordLogin("shop"));
  return {
    victim,
    decoys: [{ ...neighbor, isBackedUp: false }],
    subscribers: [{ tenant: victim }],
    isClustered: false,
    setupFlags: ["--context", "bank"],
  };
}

async function startSeveralAccounts(host: Host): Promise<Installation> {
  const servers = [await startServer(host, { name: "n1", config: shopAndBankConfig })];
  await writeContext(host, servers, passwordLogin("sys"));
  const shop = await openTenant(host, "SHOP", servers, passwordLogin("shop"));
  const victim = await openTenant(host, "BANK", servers, passwordLogin("bank"));
  const subscribers = [{ tenant: victim }, { tenant: shop, external: bankFromShop }];
  return { victim, decoys: [shop], subscribers, isClustered: false, setupFlags: shopAndBankFlags };
}

/** Relight has a context of SHOP, and reaches BANK only through its signing key. */
async function startOperatorMode(host: Host): Promise<Installation> {
  const operatorKey = nkeys.createOperator();
  const system = new SiteAccount({ name: "SYS", jetStream: false });
  const bank = new SiteAccount({ name: "BANK", exports: true });
  const shop = new SiteAccount({ name: "SHOP", importsFrom: ["BANK"] });
  const accounts = [system, bank, shop];
  for (const account of accounts) account.sign(operatorKey, () => bank.key);
  const claims = { type: "operator", system_account: system.key };
  const operator = {
    jwts: [signJwt(operatorKey.getPublicKey(), operatorKey, "test", claims)],
    systemAccount: system.key,
    preload: Object.fromEntries(accounts.map(({ key, jwt }) => [key, jwt])),
  };
  const servers = [await startServer(host, { name: "n1", operator })];
  const keysDirectory = join(host.home, "signing-keys");
  const openAccount = async ({ name, key, creds, signingKey }: SiteAccount): Promise<Tenant> => {
    await writeSeed(keysDirectory, signingKey);
    return { ...(await openTenant(host, name, servers, { context: name.toLowerCase(), creds })), id: key };
  };
  await writeContext(host, servers, { context: "sys", creds: system.creds });
  const victim = await openAccount(bank);
  const decoy = await openAccount(shop);
  return {
    victim,
    decoys: [decoy],
    subscribers: [{ tenant: victim }, { tenant: decoy, external: bankFromShop }],
    isClustered: false,
    setupFlags: ["--context", "shop", ...allAccountsFlags, "--signing-keys", keysDirectory],
  };
}

/** One account in the domains hub, e1 and e2. The leaves do not share the hub's system account. */
async function startHubWithLeaves(host: Host): Promise<Installation> {
  const [leafPort] = await freePorts(1);
  const startDomain = async (domain: string, leafnodes: string): Promise<Tenant> => {
    const config = `leafnodes { ${leafnodes} }`;
    const server = await startServer(host, { name: domain, domain, systemAccount: true, config });
    const tenant = await openTenant(host, `APP@${domain}`, [server], { context: domain, user: "app" });
    return { ...tenant, subjectPrefix: domain };
  };
  const hub = await startDomain("hub", `listen: "127.0.0.1:${leafPort}"`);
  const remotes = `remotes: [{ url: "nats://app:app@127.0.0.1:${leafPort}", account: APP }]`;
  const victim = await startDomain("e1", remotes);
  const otherLeaf = await startDomain("e2", remotes);
  await writeContext(host, hub.servers, passwordLogin("sys"));
  for (const domain of ["e1", "e2"]) await eventually(() => jsRequest(hub.connection, `$JS.${domain}.API.INFO`));
  return {
    victim,
    decoys: [hub, otherLeaf],
    subscribers: [{ tenant: victim }, { tenant: hub, external: { api: "$JS.e1.API" } }],
    isClustered: false,
    setupFlags: ["--context", "hub", ...allAccountsFlags],
  };
}

/** The clusters east and west have three servers each. Relight connects to east, and the victim's streams are in west. */
async function startTwoRegions(host: Host): Promise<Installation> {
  const gatewayPorts = { east: await freePorts(3), west: await freePorts(3) };
  const gateways = Object.entries(gatewayPorts).map(([name, ports]) => ({
    name,
    urls: ports.map((port) => `nats://127.0.0.1:${port}`),
  }));
  const startRegion = async (region: "east" | "west"): Promise<LocalServer[]> => {
    const routes = await freePorts(3);
    const servers: LocalServer[] = [];
    for (const [index, port] of routes.entries()) {
      const listen = `127.0.0.1:${gatewayPorts[region][index]}`;
      const config = `${shopAndBankConfig}\ngateway ${JSON.stringify({ name: region, listen, gateways })}`;
      const cluster = { name: region, port, routes };
      servers.push(await startServer(host, { name: `${region}${index + 1}`, cluster, config }));
    }
    return servers;
  };
  const east = await startRegion("east");
  const west = await startRegion("west");
  await writeContext(host, east, passwordLogin("sys"));
  const shop = await openTenant(host, "SHOP", east, passwordLogin("shop"));
  const bankInEast = await openTenant(host, "BANK", east, passwordLogin("bank"));
  const victim = await openTenant(host, "BANK", west, { context: "bank-west", user: "bank" });
  for (const cluster of ["east", "west"]) await waitForPlacement(shop.connection, cluster);
  const subscribers = [{ tenant: bankInEast }, { tenant: shop, external: bankFromShop }];
  return { victim, decoys: [shop], subscribers, isClustered: true, setupFlags: shopAndBankFlags };
}

/** Waits until the meta leader can place a stream on all three servers of a cluster. */
async function waitForPlacement(connection: NatsConnection, cluster: string): Promise<void> {
  const config = { name: `PROBE_${cluster}`, num_replicas: 3, placement: { cluster } };
  await eventually(() => jsRequest(connection, `STREAM.CREATE.${config.name}`, config, { timeout: 2_000 }), 250);
  await jsRequest(connection, `STREAM.DELETE.${config.name}`);
}

async function startServer({ version, resources }: Host, options: LocalServerOptions): Promise<LocalServer> {
  const [port] = await freePorts(1);
  return resources.use(await LocalServer.start({ version, port, ...options }));
}

/** A user's password is the same as the name. `creds` is the content of a credentials file. */
type Login = { readonly context: string } & ({ readonly user: string } | { readonly creds: string });

const passwordLogin = (user: string): Login => ({ context: user, user });

async function writeContext({ home }: Host, servers: readonly LocalServer[], login: Login): Promise<void> {
  const directory = join(home, "nats", "context");
  await mkdir(directory, { recursive: true });
  const credsPath = join(home, `${login.context}.creds`);
  if ("creds" in login) await writeFile(credsPath, login.creds, { mode: 0o600 });
  const credentials = "creds" in login ? { creds: credsPath } : { user: login.user, password: login.user };
  const context = { url: servers.map(({ url }) => url).join(","), ...credentials };
  await writeFile(join(directory, `${login.context}.json`), JSON.stringify(context));
}

/** Writes the tenant's context, and connects as its application. */
async function openTenant(host: Host, name: string, servers: readonly LocalServer[], login: Login): Promise<Tenant> {
  await writeContext(host, servers, login);
  const credentials =
    "creds" in login
      ? { authenticator: credsAuthenticator(Buffer.from(login.creds)) }
      : { user: login.user, pass: login.user };
  const connection = await connect({
    servers: servers.map(({ url }) => url),
    maxReconnectAttempts: -1,
    reconnectTimeWait: 100,
    ...credentials,
  });
  host.resources.defer(() => connection.close());
  return { name, id: name, connection, servers, subjectPrefix: "app", isBackedUp: true };
}
