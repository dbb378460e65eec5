import { createHash, randomBytes } from "node:crypto";
import { appendFileSync } from "node:fs";
import { mkdir, readdir, readFile, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { RelightError } from "../../errors.ts";
import { inParallel } from "../../in-parallel.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { connectedAs, isSameServer, type ServerMark } from "../../jetstream/connected-as.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { restoreLeftover } from "../../jetstream/restore-leftovers.ts";
import type { Session } from "../../jetstream/session.ts";
import { ageOf } from "../../repository/times.ts";
import { hostMark } from "../../system/files/dead-leftovers.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";
import { settleConfig } from "../send/read-back.ts";
import { isStub } from "../send/remove-half-made.ts";
import type { LastMessage, PendingRestore } from "./pending-restore.ts";
import { mayRun, type PendingRestores } from "./pending-restores.ts";
import { hasLast } from "./stream-progress.ts";

/** The first line of a journal. */
interface Head extends Pick<PendingRestore, "since" | "process" | "account"> {
  readonly server: ServerMark;
  /** The times that the command's words meant then: "latest" and "2h" move on. RFC 3339. */
  readonly times: Readonly<Record<string, string | undefined>>;
}

/** One line when a stream is begun, and one when it is finished. */
interface Line extends LastMessage {
  /** Its name in the backup, and on the server. */
  readonly stream: string;
  readonly as: string;
  readonly state: "creating" | "replacing" | "finished";
  readonly consumers: number;
  readonly settleConfig: boolean;
}

/** After this time the same command means a new restore. */
const validMs = 24 * 3_600_000;
/** Within this time, the same command is another try of a restore that has finished nothing. */
const retryMs = 3_600_000;
/** A server gives up a restore after 5 s without data. Only then is it clear what is left. */
const settleMs = 6_000;
/** After these, the user runs the command again. */
const interruptions: readonly string[] = ["CANCELLED", "CONNECTION_LOST", "CONNECT_FAILED", "TIMEOUT", "STORE_FAILED"];

/**
 * Notes which streams a restore has begun and finished, so that the same command can continue it. The server has the
 * last word on each. A journal that cannot be written is left out: `--if-exists skip` still continues.
 */
export class RestoreJournal {
  /** The streams that the earlier run has restored, with their names on the server. */
  readonly finished = new Map<string, string>();
  /** When the earlier run began. Undefined: there is none. */
  continues: string | undefined;
  /** See {@link Head.times}. The caller adds those that are missing. */
  times: Record<string, string | undefined> = {};
  /** The command has a time such as "2h". Then the restore of a single stream needs a journal too. */
  hasRelativeTime = false;
  readonly #api: JetStreamApi;
  readonly #directory: string;
  #name: string;
  readonly #earlier: { readonly path: string; readonly since: string; readonly lines: Line[] }[] = [];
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
      ...Line[],
    ];
    const { server, account = null } = await connectedAs(this.#api);
    if (!head?.server || !isSameServer(head.server, server) || head.account !== account || (await mayRun(head))) return;
    const lines = [...new Map(rest.map((line) => [line.stream, line])).values()];
    await inParallel(lines, 16, async (line) => {
      const info = await this.#api.findStream(line.as).catch(() => undefined);
      if (info && (await this.#isFinished(info, line, head.since))) this.finished.set(line.stream, line.as);
    });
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

  async #isFinished(info: StreamInfo, line: Line, since: string): Promise<boolean> {
    if (line.state === "replacing" || restoreLeftover(info.config)) return false;
    const last = await hasLast(this.#api, info, line).catch(() => undefined);
    if (line.state === "finished") return last ?? true;
    const isOld = info.state.messages === 0 || Date.parse(info.state.first_ts) < Date.parse(since);
    return last !== false && isOld && info.state.consumer_count >= line.consumers;
  }

  /** Removes what the earlier run left half-made, unless something was published to it since. */
  async cleanUp(session: Session, pending: PendingRestores): Promise<void> {
    const { api } = session;
    for (const { since, lines } of this.#earlier) {
      const open = lines.filter(({ state }) => state !== "finished");
      const isNoted = (name: string): boolean => pending.noted.has(name);
      if (open.some(({ as }) => isNoted(as))) await sleep(settleMs);
      for (const { stream, as, state, ...line } of open) {
        const info = await api.findStream(as);
        if (this.finished.has(stream)) {
          if (info && line.settleConfig) await settleConfig(session, info.config);
          continue;
        }
        const isUnused = info && (info.state.messages === 0 || Date.parse(info.state.last_ts) < Date.parse(since));
        const isOurs = info && state === "creating" && isNoted(as) && (isUnused || restoreLeftover(info.config));
        if (!(isOurs || (!info && (await isStub(session, as))))) continue;
        await api.deleteStream(as);
        if (state === "creating") await pending.settle(as);
      }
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
    this.#write(head, ...kept.map((line): Line => ({ ...line, state: "finished" })));
    for (const { path } of this.#earlier) await rm(path, { force: true }).catch(() => {});
  }

  starts(prepared: PreparedRestore): void {
    this.#write(lineOf(prepared, prepared.plan.action === "replace" ? "replacing" : "creating"));
  }

  finishes(prepared: PreparedRestore, { state }: StreamInfo): void {
    const last = { lastSequence: state.last_seq, streamLastSequence: state.last_seq, lastTime: state.last_ts };
    this.#write({ ...lineOf(prepared, "finished"), ...last });
  }

  /** Removes the journal, unless the run was interrupted. */
  async end(results: readonly { readonly error?: RelightError; readonly stream: string }[]): Promise<void> {
    const isInterrupted = results.some(({ error }) => error && interruptions.includes(error.code));
    if (this.#path && !isInterrupted) await rm(this.#path, { force: true }).catch(() => {});
  }

  /** Synchronous, so that a kill loses no line. A line that a crash of the host loses only makes its stream "exist". */
  #write(...lines: readonly (Head | Line)[]): void {
    try {
      if (this.#path)
        appendFileSync(this.#path, lines.map((line) => `${JSON.stringify(line)}\n`).join(""), { mode: 0o600 });
    } catch {
      this.#path = undefined;
    }
  }
}

const hashOf = (command: string): string => createHash("sha256").update(command).digest("hex").slice(0, 16);

function lineOf({ source, plan, facts }: PreparedRestore, state: Line["state"]): Line {
  const { lastSequence, streamLastSequence } = facts;
  const durable = facts.consumers.filter(
    ({ name, config }) => config.durable_name && plan.expected.consumers.includes(name),
  );
  const about = {
    stream: source.stream,
    as: plan.stream,
    state,
    consumers: durable.length,
    settleConfig: plan.settleConfig,
  };
  return { ...about, lastSequence, streamLastSequence, lastTime: null };
}

function parsed(line: string): unknown[] {
  try {
    return [JSON.parse(line)];
  } catch {
    return [];
  }
}
