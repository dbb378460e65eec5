import type { Command } from "commander";
import { asRelightError } from "../../errors.ts";
import type { Repository } from "../../repository/repository.ts";
import { openStore } from "../../repository/store/store-kinds.ts";
import { printMessage } from "../output/print-text.ts";
import { givenUnlock, type RepositoryFlags } from "./repository-options.ts";
import { storeSettingsIn } from "./store-options.ts";

/** A restore from a directory may be the answer to a store that is down, and must not wait for it. */
const retryTimeoutMs = 5_000;

/**
 * The repository of the environment or the agent's file, for the record of a restore from a directory. Undefined if there is none, or if it
 * would ask for a password. If it cannot be opened, this warns.
 */
export async function configuredRepository(command: Command): Promise<Repository | undefined> {
  const flags = command.opts<RepositoryFlags>();
  const address = flags.repository ?? process.env.RELIGHT_REPOSITORY;
  if (!address) return undefined;
  const { Repository } = await import("../../repository/repository.ts");
  try {
    const store = await openStore(address, { ...storeSettingsIn(flags), retryTimeoutMs });
    if ((await Repository.readConfig(store)).encryption === "none") return await Repository.open(store, {});
    const unlock = await givenUnlock(flags);
    return unlock && (await Repository.open(store, unlock));
  } catch (error) {
    printMessage(`warning: the restore is not recorded in ${address}: ${asRelightError(error).message}\n`);
    return undefined;
  }
}
