import { createHash, randomBytes } from "node:crypto";
import { appendFileSync } from "node:fs";
import { mkdir, readdir, readFile, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import type { RelightError } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { connectedAs, isSameServer, type ServerMark } from "../../jetstream/connected-as.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import type { Session } from "../../jetstream/session.ts";
import { ageOf } from "../../repository/snapshots/times.ts";
import { hostMark } from "../../system/files/dead-leftovers.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";
import {
  awaitTransfers,
  finishedLine,
  finishedOf,
  type Journal,
  type JournalLine,
  removeUnfinished,
  startLine,
} from "./journal-lines.ts";
import type { PendingRestore } from "./pending-restore.ts";
import { mayRun, type PendingRestores } from "./pending-restores.ts";

/** The first line of a journal. */
interface Head extends Pick<PendingRestore, "since" | "process" | "account"> {
  readonly server: ServerMark;
  /** The times that the command's words meant then: "latest" and "2h" move on. RFC 3339. */
  readonly times: Readonly<Record<string, string | undefined>>;
}

/** After this time the same command means a new restore. */
const validMs = 24 * 3_600_000;
/** Within this time, the same command is another try of a restore that has finished nothing. */
const retryMs = 3_600_000;
/** After these, the user runs the command again. */
const interruptions: readonly string[] = ["CANCELLED", "CONNECTION_LOST", "CONNECT_FAILED", "TIMEOUT", "STORE_FAILED"];
export const isInterruption = ({ code }: RelightError): boolean => interruptions.includes(code);

/**
 * The journal of a restore on this host. The server has the last word on each stream.
 * A journal that cannot be written is left out: `--if-exists skip` still continues.
 */
export class RestoreJournal implements Journal {
  readonly finished = new Map<string, string>();
  /** When the earlier run began. Undefined: there is none. */
  continues: string | undefined;
  /** See {@link Head.times}. The caller adds those that are missing. */
  times: Record<string, string | undefined> = {};
  hasRelativeTime = false;
  readonly #api: JetStreamApi;
  readonly #directory: string;
  #name: string;
  readonly #earlier: { readonly path: string; readonly since: string; readonly lines: JournalLine[] }[] = [];
  #path: string | undefined;

  private constructor(api: JetStreamApi, directory: string, name: string) {
    this.#api = api;
    this.#directory = directory;
    this.#name = name;
  }

  /** `command`: what tells this restore from others. Changes nothing on the server. */
  static async open(api: JetStreamApi, directory: string, command: string): Promise<RestoreJournal> {
    const name = hashOf(command);
    const journal = new RestoreJournal(api, directory, name);
    for (const file of await readdir(directory).catch(() => [])) {
      const path = join(directory, file);
      const until = (await stat(path).catch(() => undefined))?.mtimeMs ?? 0;
      if (Date.now() - until > validMs) await rm(path, { force: true }).catch(() => {});
      else if (file.includes(name)) await journal.#read(path);
    }
    return journal;
  }

  /** Lets another command continue this run too. Call it before {@link begin}. */
  alsoFor(command: string): void {
    if (hashOf(command) !== this.#name) this.#name += `-${hashOf(command)}`;
  }

  async #read(path: string): Promise<void> {
    // The last line may be cut off.
    const [head, ...rest] = (await readFile(path, "utf8").catch(() => "")).split("\n").flatMap(parsed) as [
      Head?,
      ...JournalLine[],
    ];
    const { server, account = null } = await connectedAs(this.#api);
    if (!head?.server || !isSameServer(head.server, server) || head.account !== account || (await mayRun(head))) return;
    const lines = [...new Map(rest.map((line) => [line.stream, line])).values()];
    for (const [stream, as] of await finishedOf(this.#api, lines, head.since)) this.finished.set(stream, as);
    this.#earlier.push({ path, since: head.since, lines });
    const isRetry = !lines.some(({ state }) => state === "finished") && ageOf(head.since, Date.now()) < retryMs;
    // If nothing of it is left, the streams were lost again, and "latest" means today's.
    if (lines.some(({ stream }) => this.finished.has(stream))) {
      [this.continues, this.times] = [head.since, { ...head.times }];
    } else if (isRetry && !this.continues) {
      // "10m ago" must not move past the accident between two tries.
      this.times = { ...head.times, latestAt: undefined };
    }
  }

  async cleanUp(session: Session, pending: PendingRestores): Promise<void> {
    for (const earlier of this.#earlier) {
      const run = { ...earlier, finished: this.finished, isNoted: (name: string) => pending.noted.has(name) };
      await awaitTransfers(run);
      await removeUnfinished(session, pending, run);
    }
  }

  /** Writes the journal, in place of the earlier ones. */
  async begin(): Promise<void> {
    const { server, account = null } = await connectedAs(this.#api);
    const since = this.continues ?? new Date().toISOString();
    const head: Head = {
      since,
      server,
      account,
      times: this.times,
      process: { host: await hostMark(), pid: process.pid },
    };
    await mkdir(this.#directory, { recursive: true, mode: 0o700 }).catch(() => {});
    this.#path = join(this.#directory, `${this.#name}-${randomBytes(4).toString("hex")}.jsonl`);
    const kept = this.#earlier.flatMap(({ lines }) => lines).filter(({ stream }) => this.finished.has(stream));
    this.#write(head, ...kept.map((line): JournalLine => ({ ...line, state: "finished" })));
    for (const { path } of this.#earlier) await rm(path, { force: true }).catch(() => {});
  }

  starts(prepared: PreparedRestore): void {
    this.#write(startLine(prepared));
  }

  finishes(prepared: PreparedRestore, info: StreamInfo): void {
    this.#write(finishedLine(prepared, info));
  }

  /** Removes the journal, unless the run was interrupted. */
  async end(results: readonly { readonly error?: RelightError; readonly stream: string }[]): Promise<void> {
    const isInterrupted = results.some(({ error }) => error && isInterruption(error));
    if (this.#path && !isInterrupted) await rm(this.#path, { force: true }).catch(() => {});
  }

  /** Synchronous, so that a kill loses no line. A line that a crash of the host loses only makes its stream "exist". */
  #write(...lines: readonly (Head | JournalLine)[]): void {
    try {
      if (this.#path)
        appendFileSync(this.#path, lines.map((line) => `${JSON.stringify(line)}\n`).join(""), { mode: 0o600 });
    } catch {
      this.#path = undefined;
    }
  }
}

const hashOf = (command: string): string => createHash("sha256").update(command).digest("hex").slice(0, 16);

function parsed(line: string): unknown[] {
  try {
    return [JSON.parse(line)];
  } catch {
    return [];
  }
}
