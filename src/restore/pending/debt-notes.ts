import { randomBytes } from "node:crypto";
import { access, rm } from "node:fs/promises";
import { join } from "node:path";
import { type ConnectedAs, connectedAs, isSameServer } from "../../jetstream/connected-as.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { shellCommand } from "../../shell-command.ts";
import { hostMark, isAlive } from "../../system/files/dead-leftovers.ts";
import { fileNameOf } from "../../system/files/file-name-of.ts";
import { makeDirectory } from "../../system/files/make-directory.ts";
import { placeFile } from "../../system/files/place-file.ts";
import { type Debt, formatDebt, type RestoredInstead, type StoodBefore } from "./debt.ts";
import { findDebts, type NotedDebt, notePath } from "./debt-files.ts";
import { type DebtState, judgeDebt } from "./judge-debt.ts";
import { unpaid } from "./unpaid.ts";

export interface DebtNotesOptions {
  /** A second place for the notes, for runs that do not see the backup's directory. Undefined: none. */
  readonly registry?: string | undefined;
  /** Paths that this run reads or writes. Notes in them or next to them are read too. */
  readonly near?: readonly string[];
  /** The command that restores a directory to the same account. `anew`: with all options of this run. */
  readonly command?: (directory: string, ifExists: "skip" | "replace", anew: boolean) => string;
  /** Called once a note is written, before its stream is touched. */
  readonly onOwe?: (debt: Debt) => void;
}

/** A debt of an earlier run, and the current state of its stream. */
export interface FoundDebt extends NotedDebt {
  readonly state: Exclude<DebtState, "stands">;
  /** The restore that wrote the note may still be running. */
  readonly running: boolean;
}

export interface Owed {
  readonly debt: Debt;
  /** The stream is complete: removes the note. Never throws: the next run checks a note that stays. */
  paid(): Promise<void>;
  /** The user was told how to bring the stream back, so the process need not repeat it when it ends. */
  told(): void;
}

/** A restore on another machine cannot be checked: it counts as ended after this time. */
const longestMs = 24 * 3_600_000;

const plainCommand = (directory: string, ifExists: string): string =>
  shellCommand`relight stream restore ${directory} --if-exists ${ifExists}`;

/** The debts of one account: those of earlier runs, and new ones, which are written before a stream is deleted. */
export class DebtNotes {
  readonly #api: JetStreamApi;
  readonly #options: DebtNotesOptions;
  #found: readonly FoundDebt[] = [];
  #as: Promise<ConnectedAs> | undefined;

  private constructor(api: JetStreamApi, options: DebtNotesOptions) {
    this.#api = api;
    this.#options = options;
  }

  /** Finds the debts of earlier runs to this account, and removes the notes of streams that are complete again. */
  static async open(api: JetStreamApi, options: DebtNotesOptions = {}): Promise<DebtNotes> {
    const notes = new DebtNotes(api, options);
    const noted = await findDebts(options.registry, options.near ?? []);
    if (noted.length > 0) notes.#found = await notes.#judge(noted);
    return notes;
  }

  /** Debts of earlier runs whose streams are missing or half-made now. */
  get found(): readonly FoundDebt[] {
    return this.#found;
  }

  /**
   * Writes a durable note that a stream is about to be deleted or created. Throws FILE_SYSTEM if the note cannot be
   * written next to the safety backup: then the caller must not delete anything.
   */
  async owe(stream: string, before: StoodBefore | null, after: RestoredInstead): Promise<Owed> {
    const { command = plainCommand, registry } = this.#options;
    const { server, account } = await this.#connectedAs();
    // If the stream is a leftover of a killed restore, the original stream is still owed.
    const stood =
      before && (this.#found.find((one) => one.debt.stream === stream && one.debt.before)?.debt.before ?? before);
    const debt: Debt = {
      id: randomBytes(8).toString("hex"),
      note: before ? notePath(before.backup) : null,
      stream,
      server,
      account: account ?? null,
      since: new Date().toISOString(),
      before: stood,
      after,
      command: stood ? command(stood.backup, "skip", false) : command(after.backup, "replace", true),
      process: { host: await hostMark(), pid: process.pid },
    };
    const text = formatDebt(debt);
    const files: string[] = [];
    if (debt.note !== null) {
      await placeFile(debt.note, text);
      files.push(debt.note);
    }
    if (registry !== undefined) {
      const copy = join(registry, `${fileNameOf(stream, 160)}-${debt.id}.bring-back.txt`);
      try {
        await makeDirectory(registry);
        await placeFile(copy, text);
        files.push(copy);
      } catch {
        // Best effort: the home directory may be read-only, and the note next to the safety backup is the one that
        // counts.
      }
    }
    unpaid.add(debt);
    this.#options.onOwe?.(debt);
    return {
      debt,
      told: () => void unpaid.delete(debt),
      paid: async () => {
        unpaid.delete(debt);
        await removeAll(files);
      },
    };
  }

  /** The stream was restored: removes all notes of earlier runs about it. */
  async settle(stream: string): Promise<void> {
    for (const { debt, files, running } of this.#found) {
      if (debt.stream === stream && !(running && debt.process.host === (await hostMark()))) await removeAll(files);
    }
    this.#found = this.#found.filter(({ debt }) => debt.stream !== stream);
  }

  async #judge(noted: readonly NotedDebt[]): Promise<FoundDebt[]> {
    const as = await this.#connectedAs();
    const found: FoundDebt[] = [];
    for (const { debt, files } of noted) {
      const account = debt.account === null || as.account === undefined || debt.account === as.account;
      if (!account || !isSameServer(debt.server, as.server)) continue;
      const running = await mayRun(debt);
      // Another run restored the stream, or a person removed the note because the stream should stay deleted.
      const settled = debt.note !== null && !(await exists(debt.note)) && (await exists(debt.before?.backup ?? ""));
      const state = settled ? "stands" : await judgeDebt(this.#api, debt);
      if (state === "missing" || state === "half-made") found.push({ debt, files, state, running });
      else if (state === "stands" && !running) await removeAll(files);
    }
    return found;
  }

  #connectedAs(): Promise<ConnectedAs> {
    this.#as ??= connectedAs(this.#api);
    return this.#as;
  }
}

async function mayRun({ process: { host, pid }, since }: Debt): Promise<boolean> {
  if (pid === process.pid) return false;
  return host === (await hostMark()) ? isAlive(pid) : Date.now() - Date.parse(since) < longestMs;
}

async function exists(path: string): Promise<boolean> {
  return access(path).then(
    () => true,
    () => false,
  );
}

async function removeAll(files: readonly string[]): Promise<void> {
  for (const file of files) await rm(file, { force: true }).catch(() => {});
}
