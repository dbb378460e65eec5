import { noStreams } from "../../backup/account/no-streams.ts";
import { accountName } from "../../backup/repository/account-name.ts";
import type { FailedAccount } from "../../backup/repository/backup-to-repository.ts";
import { ExitCode, isRelightError, RelightError } from "../../errors.ts";
import { silentStream } from "../../jetstream/api-error.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { planCapture } from "../../jetstream/capture/capture-stream.ts";
import { connectedAs, connectedAsText } from "../../jetstream/connected-as.ts";
import { aheadMs } from "../../jetstream/server-times.ts";
import type { Session } from "../../jetstream/session.ts";
import { hasSnapshots } from "../../jetstream/version-rules.ts";
import type { Repository } from "../../repository/repository.ts";
import { probeStore } from "../../repository/store/probe-store.ts";
import { groupDigits } from "../../text/text.ts";
import { checkPermissions } from "./check-permissions.ts";

export interface SetupCheck {
  readonly name: "repository" | "key" | "store" | "server" | "permissions" | "clocks";
  /** The result as readable text. */
  readonly text: string;
  /** Set only if the check failed. */
  readonly error?: RelightError | undefined;
}

export interface OpenAccounts extends AsyncDisposable {
  readonly sessions: readonly Session[];
  readonly unreachable: readonly FailedAccount[];
  /** What the system account sees, for people. */
  readonly site?: string | undefined;
}

/** What a backup would use. */
export interface Setup {
  /** The repository's address. */
  readonly address: string;
  readonly openRepository: () => Promise<Repository>;
  readonly openAccounts: () => Promise<OpenAccounts>;
  readonly allowEmpty?: boolean | undefined;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Tests everything that a backup relies on, and changes nothing. Skips checks that depend on a failed one.
 *
 * Throws CANCELLED. Wrong settings throw USAGE, CONTEXT_INVALID or CREDENTIALS_INVALID.
 */
export async function* checkSetup(setup: Setup): AsyncGenerator<SetupCheck> {
  const { address, signal } = setup;
  const clocks: ClockReading[] = [];
  const attempt = async (name: SetupCheck["name"], check: () => Promise<string>): Promise<SetupCheck> => {
    signal?.throwIfAborted();
    try {
      return { name, text: await check() };
    } catch (error) {
      if (signal?.aborted || !isRelightError(error) || error.exitCode === ExitCode.usage) throw error;
      return { name, text: error.message, error };
    }
  };

  let repository: Repository | undefined;
  const opened = await attempt("key", async () => {
    repository = await setup.openRepository();
    if (repository.config.encryption === "none") return "none is needed: the repository is not encrypted";
    return repository.readsMessages ? "opens the repository" : "can write and list backups, but not read messages";
  });
  const isThere = opened.error === undefined || opened.error.code === "WRONG_KEY";
  if (isThere) yield { name: "repository", text: address };
  yield isThere ? opened : { ...opened, name: "repository" };
  if (repository) {
    const { store } = repository;
    yield await attempt("store", async () => {
      const { deletes, overwrites } = await probeStore(store);
      clocks.push(await readClock("that of the repository's store", () => store.now()));
      const does = deletes ? "writes, reads and deletes" : "writes and reads, and deletes nothing yet";
      if (overwrites) return `${does}; it has no conditional writes, so Relight checks each name before it writes`;
      return deletes ? `${does}, and never overwrites` : does;
    });
  }

  let accounts: OpenAccounts | undefined;
  const connected = await attempt("server", async () => {
    accounts = await setup.openAccounts();
    return "";
  });
  if (connected.error) yield connected;
  await using open = accounts;
  if (open?.site) yield { name: "server", text: open.site };
  for (const { account, error } of open?.unreachable ?? []) {
    yield { name: "server", text: `${account}: ${error.message}`, error };
  }
  for (const { api } of open?.sessions ?? []) {
    const as = await connectedAs(api);
    const account = open?.site && (await accountName(api));
    const inAccount = (check: SetupCheck): SetupCheck =>
      account ? { ...check, text: `${account}: ${check.text}` } : check;
    let streams: readonly StreamInfo[] = [];
    const listed = await attempt("server", async () => {
      const before = Date.now();
      const list = await api.streams();
      streams = list.streams;
      const [{ ts } = { ts: undefined }] = streams;
      if (ts) clocks.push({ of: "that of the server", time: Date.parse(ts), before, after: Date.now() });
      const [silent] = list.missing;
      if (silent !== undefined) throw silentStream(silent, list.offline[silent]);
      if (streams.length === 0 && !setup.allowEmpty) throw await noStreams(api);
      return `${connectedAsText(as)}, version ${api.serverVersion.text}`;
    });
    // One line is enough for each account of a site.
    if (!account || listed.error) yield inAccount(listed);
    if (streams.length === 0) continue;
    const permitted = await attempt("permissions", async () => {
      if (as.restricted !== false) await checkPermissions(api, streams);
      // With all permissions, only a stream without snapshots can be out of reach.
      for (const info of as.restricted === false ? streams : []) {
        if (!hasSnapshots(api.serverVersion, info.config))
          await planCapture(api, info, { inboxPrefix: api.inboxPrefix });
      }
      return `enough to back up ${streams.length === 1 ? "the only stream" : `all ${groupDigits(streams.length)} streams`}`;
    });
    yield inAccount(permitted);
  }
  if (clocks.length === 0) return;
  yield await attempt("clocks", async () => {
    compareClocks(clocks);
    return "agree";
  });
}

/** A reading of a remote clock, with the local time before and after the request. */
interface ClockReading {
  /** Whose clock it is: "the server". */
  readonly of: string;
  readonly time: number;
  readonly before: number;
  readonly after: number;
}

/** The tolerance allows for stores that report only whole seconds. */
const toleranceMs = 2_000;

async function readClock(of: string, read: () => Promise<Date>): Promise<ClockReading> {
  const before = Date.now();
  const time = (await read()).getTime();
  return { of, time, before, after: Date.now() };
}

/** Throws CLOCKS_DIFFER. Pure. */
export function compareClocks(readings: readonly ClockReading[]): void {
  const wrong = readings
    .map((one) => ({ of: one.of, ms: aheadMs(one.time, one.before, one.after) }))
    .filter(({ ms }) => Math.abs(ms) > toleranceMs);
  if (wrong.length === 0) return;
  const text = wrong.map(
    ({ of, ms }) => `${of} is ${Math.round(Math.abs(ms) / 1_000)} s ${ms > 0 ? "ahead" : "behind"}`,
  );
  throw new RelightError("CLOCKS_DIFFER", `compared with this computer's clock, ${text.join(", and ")}`, {
    context: { ahead_ms: Object.fromEntries(wrong.map(({ of, ms }) => [of, ms])) },
  });
}
