import type { ErrorCode, RelightError } from "../../errors.ts";
import { type ConnectedAs, isSameServer } from "../../jetstream/connected-as.ts";
import { isOtherSite } from "../../jetstream/site-of.ts";
import type { Repository } from "../../repository/repository.ts";
import { ageOf } from "../../repository/snapshots/times.ts";
import { isWithheld } from "../../repository/store/store.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { hostMark, isAlive, ownProcess } from "../../system/process-mark.ts";
import { findStatePath } from "../../system/state-directory.ts";
import { hourMs } from "../../time/duration.ts";
import { runFiles } from "./run-files.ts";
import { runObjects } from "./run-objects.ts";
import type { LineWriter, OpenRun, RunHead, RunPlace, RunTarget, StoredRun, Times } from "./run-place.ts";
import { findReportedRun } from "./site-reports.ts";
import type { StreamLine } from "./stream-line.ts";

/** A command as it was typed. */
export interface RunWords {
  /**
   * What tells its restore from others. Each of `times` takes the place of its word, as in a suggested command, so that
   * this continues the run too.
   */
  readonly keyWith: (times: Times) => string;
  /** What its words such as "2h" mean now. */
  readonly times: Times;
}

export interface RecordRequest {
  readonly words: RunWords;
  /** It is asked only if a record is found or written. */
  readonly target: () => Promise<RunTarget>;
  /** The one that the backups are from. */
  readonly repository?: Repository | undefined;
  /** Where the record lies if the repository does not take it. Default: `restores` in the state directory. */
  readonly directory?: string | undefined;
}

/** Within this time, the same command is another try of a restore that has finished nothing. */
const retryMs = hourMs;

/** After these, the user runs the command again. */
const interruptions: readonly ErrorCode[] = [
  "CANCELLED",
  "CONNECTION_LOST",
  "CONNECT_FAILED",
  "TIMEOUT",
  "STORE_FAILED",
  "LOCKED",
];

export const accountTarget = ({ server, account }: ConnectedAs): RunTarget => ({ server, account: account ?? null });

/**
 * Remembers that a command began, and what its words meant then, until its restore has ended. It is stored in the repository,
 * so that any host can continue, or else in the state directory. A record that cannot be written stops no restore.
 */
export class RunRecord implements LineWriter, AsyncDisposable {
  /** The runs of the same command and target that have not ended, oldest first. */
  readonly earlier: readonly StoredRun[];
  /** When the run began that this one continues; RFC 3339. */
  continues: string | undefined;
  /** What the words mean in this run. The caller adds what "latest" means before it begins. */
  times: Times;
  readonly #context: Context;
  readonly #request: RecordRequest;
  #own: OpenRun | undefined;
  #replaced: StoredRun[];

  private constructor(context: Context, request: RecordRequest, earlier: readonly StoredRun[]) {
    this.earlier = earlier;
    this.times = request.words.times;
    this.#context = context;
    this.#request = request;
    this.#replaced = [...earlier];
  }

  /** Changes nothing. Throws the store's errors. */
  static async open(context: Context, request: RecordRequest): Promise<RunRecord> {
    const { words, repository } = request;
    const key = words.keyWith({});
    const find = (place: RunPlace): Promise<readonly StoredRun[]> =>
      place.find(key).catch((error: unknown) => {
        if (isWithheld(error)) return [];
        throw error;
      });
    const found = (await Promise.all(placesOf(context, request).map(find))).flat();
    const target = found.length > 0 || repository ? await request.target() : {};
    if (repository && target.site) found.push(...(await findReportedRun(repository, key, target.site)));
    const earlier = found.filter(
      ({ head }) => isOf(head, target) && (head.repository ?? repository?.config.id) === repository?.config.id,
    );
    const areRunning = await Promise.all(earlier.map(({ head }) => isRunningHere(head)));
    const ended = earlier.filter((_, at) => !areRunning[at]);
    return new RunRecord(
      context,
      request,
      ended.sort((a, b) => a.head.since.localeCompare(b.head.since)),
    );
  }

  /**
   * Takes over the times of an earlier run. `isLeft`: whether the servers have something of it. If not, the streams may
   * have been lost again, and "latest" means today's.
   */
  resume(isLeft: (run: StoredRun) => boolean): void {
    const now = clockOf(this.#context).now();
    const isTry = ({ head, lines }: StoredRun): boolean =>
      lines.every(({ state }) => state !== "finished") && ageOf(head.since, now) < retryMs;
    const continued = this.earlier.findLast(isLeft)?.head;
    // "10m ago" must not move past the accident between two tries.
    const kept = continued?.times ?? { ...this.earlier.findLast(isTry)?.head.times, latestAt: undefined };
    this.continues = continued?.since;
    this.times = { ...this.times, ...Object.fromEntries(Object.entries(kept).filter(([, time]) => time)) };
  }

  /**
   * Writes the record, in place of the earlier ones. Call it before the servers are changed. Returns whether the
   * repository has it.
   */
  async begin(lines: readonly StreamLine[] = []): Promise<boolean> {
    const { words, target, repository } = this.#request;
    const head: RunHead = {
      since: this.continues ?? new Date(clockOf(this.#context).now()).toISOString(),
      ...(await target()),
      times: this.times,
      repository: repository?.config.id,
      process: await ownProcess(),
    };
    for (const [index, place] of placesOf(this.#context, this.#request).entries()) {
      this.#own = await place
        .create([words.keyWith({}), words.keyWith(this.times)], head, lines)
        .catch(() => undefined);
      if (!this.#own) continue;
      await this.#removeEarlier();
      return index === 0 && repository !== undefined;
    }
    return false;
  }

  get ahead(): number {
    return this.#own?.ahead ?? 0;
  }

  /** Never throws. */
  async write(lines: readonly StreamLine[]): Promise<void> {
    await this.#own?.write(lines).catch(() => {});
  }

  add(lines: readonly StreamLine[]): void {
    this.#own?.add(lines);
  }

  /** Removes the record, unless one of the run's errors has only interrupted it. */
  async end(errors: readonly RelightError[]): Promise<void> {
    if (errors.some(({ code }) => interruptions.includes(code))) return;
    await this.#removeEarlier();
    await this.#own?.remove().catch(() => {});
    this.#own = undefined;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#own?.[Symbol.asyncDispose]();
  }

  async #removeEarlier(): Promise<void> {
    for (const run of this.#replaced.splice(0)) await run.remove().catch(() => {});
  }
}

/** The best one first. */
function placesOf(context: Context, { repository, directory }: RecordRequest): readonly RunPlace[] {
  const path = directory ?? findStatePath("restores");
  const files = path === undefined ? [] : [runFiles(context, path)];
  return repository ? [runObjects(context, repository), ...files] : files;
}

function isOf(head: RunHead, { server, account, site }: RunTarget): boolean {
  if (!head.server || !server) return !head.server && !server && !isOtherSite(head.site, site);
  return isSameServer(head.server, server) && head.account === account;
}

/** A process on another host cannot be seen. The lock of its streams keeps the two apart. */
const isRunningHere = async ({ process: owner }: RunHead): Promise<boolean> =>
  owner?.host === (await hostMark()) && owner.pid !== process.pid && (await isAlive(owner));
