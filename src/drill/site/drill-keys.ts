import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { Flag } from "../../hints/flag.ts";
import type { SiteAccessOptions } from "../../jetstream/accounts/site-access.ts";
import type { ConnectionSettings } from "../../jetstream/connection/connection-settings.ts";
import { resolveConnectionSettings } from "../../jetstream/connection/resolve-connection-settings.ts";
import type { SiteBackup } from "../../restore/site/select-site.ts";
import { shortNameList } from "../../text/text.ts";
import type { OperatorConfig } from "../servers/server-config.ts";
import { DrillOperator } from "./drill-operator.ts";
import type { SiteLayout } from "./site-layout.ts";

/** A user without its servers, so that a drill cannot reach them. */
export type GivenUser = Pick<ConnectionSettings, "credentials" | "inboxPrefix">;

/** What people keep outside of their site. A drill makes up for what is missing, and says so. */
export interface GivenKeys {
  readonly system?: GivenUser | undefined;
  readonly users?: readonly GivenUser[] | undefined;
  readonly signingKeys?: string | undefined;
  readonly credentialsCommand?: string | undefined;
}

/** The JWTs that a site's servers start from. */
export interface SiteTrust {
  readonly operators: readonly string[];
  readonly system: { readonly id: string; readonly jwt: string };
  readonly accounts: SiteBackup["accounts"];
}

/** The keys and JWTs of one drill. */
export interface DrillKeys {
  readonly operator: OperatorConfig;
  /** With the JWTs that the restore is to push. */
  readonly accounts: SiteBackup["accounts"];
  /** The keys of the accounts that stand in for those of a leaf node's file, by the names of those. */
  readonly standIns: ReadonlyMap<string, string>;
  /** As sentences. */
  readonly unproven: readonly string[];
  /** The path of the credentials with which a leaf node connects an account to the hub. */
  linkCreds(account: string): string;
  accessTo(url: string): SiteAccessOptions;
}

/**
 * Leaves each JWT as it is stored, unless the drill needs a user that the given keys do not stand for. That is so for
 * the connections of leaf nodes, whose users are in the real servers' configuration. It writes only the drill's own
 * keys into `directory`.
 */
export async function makeDrillKeys(
  { operators, system, accounts }: SiteTrust,
  { hub, leaves }: SiteLayout,
  given: GivenKeys,
  directory: string,
): Promise<DrillKeys> {
  const { users = [], signingKeys, credentialsCommand } = given;
  const hasKeys = users.length > 0 || signingKeys !== undefined || credentialsCommand !== undefined;
  const own = new DrillOperator(operators);
  const withStreams = new Set([hub, ...leaves].flatMap((domain) => domain.accounts));
  const inFiles = accounts.filter(({ id, jwt }) => jwt === null && withStreams.has(id));
  const made = new Map(await Array.fromAsync(inFiles, async ({ id }) => [id, await own.standIn(id)] as const));
  const standIns = new Map([...made].map(([name, { id }]) => [name, id]));
  const withUser = new Set([
    ...standIns.values(),
    ...leaves.flatMap((leaf) => leaf.accounts).filter((id) => !standIns.has(id)),
    ...(leaves.length > 0 || !given.system ? [system.id] : []),
  ]);
  const isAdopted = (id: string): boolean => withUser.has(id) || (!hasKeys && id !== system.id);
  const systemJwt = isAdopted(system.id)
    ? await own.adopt(system.jwt, { keepsUsers: given.system !== undefined })
    : system.jwt;
  const needed = accounts.filter(({ id, jwt }) => jwt !== null || withStreams.has(id));
  const pushed = await Array.fromAsync(needed, async ({ id, name, jwt }) => {
    if (id === system.id) return { id, name, jwt: systemJwt };
    return { id, name, jwt: jwt !== null && isAdopted(id) ? await own.adopt(jwt, { keepsUsers: hasKeys }) : jwt };
  });
  const linkCreds = (account: string): string => join(directory, `${encodeURIComponent(account)}.creds`);
  for (const id of withUser) await writeFile(linkCreds(id), await own.creds(id), { mode: 0o600 });
  const ownKeys = join(directory, "keys");
  await mkdir(ownKeys);
  await writeFile(join(ownKeys, "signing.nk"), own.seed, { mode: 0o600 });
  const ownUser = (account: string): GivenUser => ({
    credentials: { kind: "creds", file: { value: linkCreds(account), origin: "the drill" } },
  });
  const names = shortNameList([...standIns.keys()]);
  return {
    linkCreds,
    standIns,
    accounts: pushed,
    operator: {
      jwts: withUser.size > 0 || !hasKeys ? [...operators, await own.jwt()] : operators,
      systemAccount: system.id,
      preload: { [system.id]: systemJwt, ...Object.fromEntries([...made.values()].map(({ id, jwt }) => [id, jwt])) },
    },
    unproven: [
      ...(hasKeys
        ? []
        : [`whether your signing keys work (the drill used a temporary key; pass ${Flag.signingKeys} to test yours)`]),
      ...(given.system ? [] : [`whether your system account credentials work (pass ${Flag.systemCreds} to test them)`]),
      ...(leaves.length > 0 ? ["whether your leaf nodes can connect (the drill used temporary users)"] : []),
      ...(made.size > 0
        ? [
            `whether the users, limits and imports of ${names} can be restored (they are defined in a leaf node's ` +
              "configuration file)",
          ]
        : []),
    ],
    accessTo: (server) => {
      // Neither the environment nor a context may name another server.
      const base = resolveConnectionSettings({ server, context: false, timeout: "15s" }, {});
      const here = ({ credentials, inboxPrefix }: GivenUser): ConnectionSettings => ({
        ...base,
        credentials,
        inboxPrefix,
      });
      const all = [...[...standIns.values()].map(ownUser), ...users].map(here);
      const ways = hasKeys ? { users: all, signingKeys, credentialsCommand } : { signingKeys: ownKeys };
      return { base, system: here(given.system ?? ownUser(system.id)), ...ways };
    },
  };
}
