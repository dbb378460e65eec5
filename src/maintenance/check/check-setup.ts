import type { OpenAccounts } from "../../jetstream/accounts/open-accounts.ts";
import type { Repository } from "../../repository/repository.ts";
import { probeStore } from "../../repository/store/probe-store.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { type AccountRules, checkAccounts } from "./check-accounts.ts";
import { checkBucket } from "./check-bucket.ts";
import { checkSite } from "./check-site.ts";
import { type ClockReading, compareClocks } from "./clocks.ts";
import { attempt, type CheckResult } from "./setup-check.ts";

/** What a backup would use. */
export interface Setup extends AccountRules {
  /** The repository's address. */
  readonly address: string;
  readonly openRepository: () => Promise<Repository>;
  /** What a person calls the servers. */
  readonly siteName?: string | undefined;
  readonly openAccounts: () => Promise<OpenAccounts>;
}

/**
 * The list of checks that `relight check` and `relight agent --check` make: everything that a backup relies on. It
 * changes nothing, and skips checks that depend on a failed one. Throws only CANCELLED.
 */
export async function* checkSetup(context: Context, setup: Setup): AsyncGenerator<CheckResult> {
  const clocks: ClockReading[] = [];
  let repository: Repository | undefined;
  const openRepository = async (): Promise<Repository> => (repository = await setup.openRepository());
  yield* checkRepository(context, { ...setup, openRepository }, clocks);

  let accounts: OpenAccounts | undefined;
  const connected = await attempt(context, async () => {
    accounts = await setup.openAccounts();
    return "";
  });
  await using open = accounts;
  if (open) yield* checkAccounts(context, open, setup, clocks);
  else yield { name: "server", ...connected };
  if (repository && open) yield* checkSite(context, repository, open, setup.siteName);

  if (clocks.length === 0) return;
  const compared = await attempt(context, async () => {
    compareClocks(clocks);
    return "in sync";
  });
  yield { name: "clocks", ...compared };
}

/** Checks a repository, its key and its store. It adds the store's time to `clocks`. Throws only CANCELLED. */
export async function* checkRepository(
  context: Context,
  { address, openRepository }: Pick<Setup, "address" | "openRepository">,
  clocks: ClockReading[] = [],
): AsyncGenerator<CheckResult> {
  let repository: Repository | undefined;
  const opened = await attempt(context, async () => {
    repository = await openRepository();
    if (repository.config.encryption === "none") return "not required (the repository is not encrypted)";
    return repository.readsMessages
      ? "valid"
      : "valid, write-only (can write and list backups, but cannot read messages)";
  });
  const isThere =
    opened.error === undefined || ["WRONG_KEY", "NOT_ENCRYPTED", "REPOSITORY_CHANGED"].includes(opened.error.code);
  if (isThere) yield { name: "repository", text: address };
  yield { name: isThere ? "key" : "repository", ...opened };
  if (!repository) return;
  const { store } = repository;
  let warning: string | undefined;
  const probed = await attempt(context, async () => {
    const { deletes, overwrites } = await probeStore(store);
    const before = clockOf(context).now();
    const time = (await store.now()).getTime();
    clocks.push({ of: "the repository's store", time, before, after: clockOf(context).now() });
    if (!deletes)
      warning =
        "Objects are locked, or the credentials lack delete permission. Prune cannot free space, and keys cannot be removed.";
    const does = deletes ? "read, write and delete succeeded" : "read and write succeeded, but delete was denied";
    if (overwrites)
      return `${does}. Conditional writes are not supported, so Relight checks for an existing object before each write`;
    return deletes ? `${does}. Conditional writes are supported` : does;
  });
  yield { name: "store", ...probed, warning };
  if (!probed.error) yield* await checkBucket(store);
}
