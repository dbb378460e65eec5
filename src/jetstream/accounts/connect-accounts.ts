import { isRelightError, RelightError } from "../../errors.ts";
import type { Context } from "../../system/context.ts";
import type { Session } from "../session.ts";
import type { AccountAccess, SessionNeeds } from "./account-access.ts";
import { GivenUsers } from "./given-users.ts";
import { logIn, logInAsSystem } from "./log-in.ts";
import type { Logins } from "./logins.ts";
import type { SiteAccess } from "./site-access.ts";
import { systemLoginOf, withSystemAccount } from "./with-system-account.ts";

/** Connects to the system account, if there is a user of it. Throws what `connect` throws. */
export async function connectAccounts(context: Context, logins: Logins): Promise<AccountAccess> {
  if (logins.site) return await connectSite(context, logins);
  const { system, told } = logins;
  return new GivenUsers(logins, system && (await logInAsSystem(context, { settings: system, told })));
}

/** For work that needs the system account. Throws what `SiteAccess.connect` throws. */
export async function connectSite(
  { signal, clock }: Context,
  { users, system, site, told }: Logins,
): Promise<SiteAccess> {
  if (!system || !site) throw new RelightError("INTERNAL", "site access requires a system account user");
  // Loaded only here, because most commands work in one account and should start quickly.
  const { SiteAccess } = await import("./site-access.ts");
  return await SiteAccess.connect(
    { ...site, clock, system, told, users: users.map(({ settings }) => settings()) },
    signal,
  );
}

/**
 * Opens the account that a repository calls `identity`: through the site, or else as the first user. The caller closes
 * the session. Throws what connecting throws, and USAGE if that user belongs to another account.
 */
export async function openNamedAccount(
  context: Context,
  logins: Logins,
  { identity, ...needs }: SessionNeeds & { readonly identity: string },
): Promise<Session> {
  const [user] = logins.users;
  if (logins.site || user === undefined) {
    await using site = await connectSite(context, logins);
    return await site.open(identity, { ...context, ...needs });
  }
  const session = await logIn(context, { settings: user.settings(), identity }).catch((error: unknown) => {
    if (!isRelightError(error, "NO_CREDENTIALS") || error.context.reached === undefined) throw error;
    const message = `connected to account ${error.context.reached}, but expected ${identity}`;
    throw new RelightError("USAGE", message, { hint: error.hint });
  });
  return withSystemAccount(session, systemLoginOf(logins));
}
