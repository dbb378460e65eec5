import type { Command } from "commander";
import { connectSite } from "../jetstream/accounts/connect-accounts.ts";
import type { SiteAccess } from "../jetstream/accounts/site-access.ts";
import { loginsOf } from "./logins-of.ts";

/** Connects to the system account. Call it only if `usesSite`. Throws what `loginsOf` and `connectSite` throw. */
export async function openSite(command: Command, signal: AbortSignal): Promise<SiteAccess> {
  return await connectSite({ signal }, loginsOf(command));
}
