import type { Command } from "commander";
import { asRelightError } from "../../errors.ts";
import type { Session } from "../../jetstream/session.ts";
import type { Repository } from "../../repository/repository.ts";
import { openStore } from "../../repository/store/store-kinds.ts";
import { printWarning } from "../output/print-text.ts";
import { givenUnlock, guardWrites, type RepositoryFlags } from "./repository-options.ts";
import { siteNameOf } from "./site-choice.ts";
import { storeSettingsIn } from "./store-options.ts";

/** A restore from a directory may be the answer to a store that is down, and must not wait for it. */
const retryTimeoutMs = 5_000;

/**
 * The servers' site in the repository of the environment or the agent's file, for the record of a restore from a directory. Undefined if there is none, or if it
 * would ask for a password. If it cannot be opened, this warns.
 */
export async function configuredRepository(command: Command, session: Session): Promise<Repository | undefined> {
  const flags = command.opts<RepositoryFlags>();
  const address = flags.repository ?? process.env.RELIGHT_REPOSITORY;
  if (!address) return undefined;
  const { Repository } = await import("../../repository/repository.ts");
  try {
    const store = await openStore(address, { ...storeSettingsIn(flags), retryTimeoutMs });
    const unlock = (await Repository.readConfig(store)).encryption === "none" ? {} : await givenUnlock(flags);
    if (unlock === undefined) return undefined;
    const { identifySite } = await import("../../backup/site/identify-site.ts");
    const whole = await Repository.open(store, unlock);
    await guardWrites(whole, flags);
    return whole.ofSite((await identifySite({}, whole, session, { name: siteNameOf(flags), purpose: "restore" })).site);
  } catch (error) {
    printWarning(`cannot record the restore in ${address}: ${asRelightError(error).message}\n`);
    return undefined;
  }
}
