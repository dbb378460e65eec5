import { asRelightError } from "../../errors.ts";
import type { Repository } from "../../repository/repository.ts";
import { printMessage } from "../output/print-text.ts";

/** A restore from a directory may be the answer to a store that is down, and must not wait for it. */
const retryTimeoutMs = 5_000;

/**
 * The repository of the environment, for the record of a restore from a directory. Undefined if there is none, or if it
 * would ask for a password. If it cannot be opened, this warns.
 */
export async function configuredRepository(): Promise<Repository | undefined> {
  const { RELIGHT_REPOSITORY: address, RELIGHT_PASSWORD: password } = process.env;
  if (!address) return undefined;
  const { Repository } = await import("../../repository/repository.ts");
  const { openStore } = await import("../../repository/store/open-store.ts");
  try {
    const store = openStore(address, { retryTimeoutMs });
    if ((await Repository.readConfig(store)).encryption === "none") return await Repository.open(store, {});
    return password ? await Repository.open(store, { password }) : undefined;
  } catch (error) {
    printMessage(`warning: the restore is not recorded in ${address}: ${asRelightError(error).message}\n`);
    return undefined;
  }
}
