import type { Command } from "commander";
import { type Connected, type FollowOptions, followStreams } from "../backup/follow/follow-streams.ts";
import { followText } from "../backup/follow/follow-text.ts";
import type { RepositoryBackup } from "../backup/repository/backup-to-repository.ts";
import { ExitCode } from "../errors.ts";
import { KeptSessions } from "../jetstream/accounts/kept-sessions.ts";
import type { Repository } from "../repository/repository.ts";
import { keyOf } from "../repository/snapshots/latest-entries.ts";
import { isLoss } from "../repository/snapshots/snapshot.ts";
import { followEventJson, followedSnapshotJson } from "../results/follow-event-json.ts";
import { runResultJson, unreleasedLossJson } from "../results/repository-json.ts";
import { countText, formatBytes } from "../text/text.ts";
import { type AccountSessions, openAccountSessions } from "./open-session.ts";
import { openSite } from "./open-site.ts";
import { usesSite } from "./options/site-options.ts";
import { printUndoCommands } from "./output/losses.ts";
import { printJson, printMessage, printSummary, printText } from "./output/print-text.ts";
import { tool } from "./version.ts";

interface FollowFlags extends Pick<FollowOptions, "exclude" | "shard" | "expectPurges" | "allowEmpty" | "signal"> {
  readonly streams: readonly string[];
  readonly compareWithin: number;
  readonly snapshotEvery: number;
  readonly json?: boolean;
}

/** `relight backup --follow`. It ends with 0 when it is stopped. Throws what `followStreams` throws. */
export async function runFollow(command: Command, repository: Repository, flags: FollowFlags): Promise<ExitCode> {
  const { streams, exclude, shard, expectPurges, allowEmpty, signal, json } = flags;
  await using connections = new Connections(command);
  await using access = usesSite(command) ? await openSite(command, signal) : undefined;
  await using site = access && new KeptSessions(access);
  const last = await followStreams(repository, {
    tool,
    signal,
    exclude,
    shard,
    expectPurges,
    allowEmpty,
    streams: streams.length > 0 ? streams : undefined,
    compareWithinMs: flags.compareWithin,
    snapshotEveryMs: flags.snapshotEvery,
    connect: async () => site ?? (await connections.connect(signal)),
    onEvent: (event) => {
      if (json) printJson(followEventJson(event));
      else (event.kind === "trouble" ? printMessage : printText)(`${followText(event)}\n`);
    },
    onSnapshot: (backup) => (json ? printJson(followedSnapshotJson(backup)) : printSnapshot(backup)),
  });
  if (!json) return ExitCode.ok;
  const { id, addedBytes, unexpected } = last.snapshot;
  return printSummary("backup", ExitCode.ok, {
    snapshot: id,
    added_bytes: addedBytes,
    streams: last.results.map(runResultJson),
    unexpected,
    unreleased_losses: last.losses.map(unreleasedLossJson),
  });
}

function printSnapshot({ snapshot: { id, addedBytes, unexpected }, results, clockWarning }: RepositoryBackup): void {
  if (clockWarning !== undefined) printMessage(`warning: ${clockWarning}\n`);
  for (const one of unexpected)
    printText(
      `${one.code === "failed" ? "FAILED" : "NOTE  "}  ${one.stream === "*" ? one.account : keyOf(one)}: ${one.text}\n`,
    );
  printUndoCommands(unexpected.filter(isLoss), undefined);
  const stored = results.filter(({ status }) => status === "stored").length;
  printText(`Snapshot ${id}: ${countText(stored, "stream")}, ${formatBytes(addedBytes)} added\n`);
}

/** A client gives up on its server after a while. All accounts are then connected again. */
class Connections implements AsyncDisposable {
  readonly #command: Command;
  #open: AccountSessions | undefined;
  #connecting: Promise<Connected> | undefined;

  constructor(command: Command) {
    this.#command = command;
  }

  connect(signal: AbortSignal): Promise<Connected> {
    this.#connecting ??= this.#connect(signal).finally(() => {
      this.#connecting = undefined;
    });
    return this.#connecting;
  }

  async #connect(signal: AbortSignal): Promise<Connected> {
    const old = this.#open;
    const isOpen = old?.sessions.every(({ api }) => !api.connection.isClosed());
    if (old && isOpen && old.unreachable.length === 0) return old;
    // The sessions must outlast the signal, for the last changes.
    const connecting = new AbortController();
    const cancel = (): void => connecting.abort(signal.reason);
    signal.addEventListener("abort", cancel);
    const fresh = await openAccountSessions(this.#command, connecting.signal).finally(() =>
      signal.removeEventListener("abort", cancel),
    );
    const [kept, dropped] = old && isOpen && fresh.sessions.length <= old.sessions.length ? [old, fresh] : [fresh, old];
    this.#open = kept;
    await dropped?.[Symbol.asyncDispose]();
    return kept;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#open?.[Symbol.asyncDispose]();
  }
}
