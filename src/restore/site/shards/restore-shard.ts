import { ExitCode, isRelightError, RelightError } from "../../../errors.ts";
import { Flag } from "../../../hints/flag.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import type { Repository } from "../../../repository/repository.ts";
import { keyOf } from "../../../repository/snapshots/latest-entries.ts";
import type { Shard } from "../../../repository/snapshots/shard.ts";
import { listOwn } from "../../../repository/store/object-names.ts";
import { isStoreRefusal } from "../../../repository/store/store.ts";
import type { EventContext } from "../../../system/context.ts";
import { readAhead } from "../../../system/in-parallel.ts";
import type { StreamRestoreResult } from "../../job/restore-result.ts";
import {
  listProgress,
  type ProgressNote,
  ProgressWriter,
  progressNames,
  type ReadyStream,
  readProgress,
} from "../../journal/progress-objects.ts";
import { StreamJournal } from "../../journal/stream-journal.ts";
import { type AwaitEvent, AwaitedOrigins } from "./awaited-origins.ts";
import type { PlannedPart } from "./plan-parts.ts";
import { agreeOnPlan, newestPlan, type PartReader, type PlanRequest, type SharedPlan } from "./shared-plan.ts";
import { relatedGroups } from "./split-streams.ts";

export interface JoinOptions<Facts> extends Omit<PlanRequest<Facts>, "count"> {
  readonly shard: Shard;
  /** How long the shard of an origin may give no sign of life. */
  readonly waitMs: number;
  /** Streams that the last restore with the same words has made do not refuse this one, while they are whole. */
  readonly inherits: boolean;
  readonly dryRun?: boolean | undefined;
}

/** How a shard has ended. */
export interface ShardEnd extends Shard {
  readonly exitCode: ExitCode;
  /** When the plan was made; RFC 3339. */
  readonly plannedAt: string;
  /** The indexes of the shards that have not ended well yet. */
  readonly unfinished: readonly number[];
}

type Request<Facts> = JoinOptions<Facts> & PlanRequest<Facts>;

interface Joined<Facts> {
  readonly plan: SharedPlan<Facts>;
  readonly part: readonly PlannedPart[];
  readonly partOf: PartReader;
  readonly lines: ProgressNote["lines"];
  readonly writer: ProgressWriter | undefined;
  readonly continues: boolean;
}

/** One shard's share in a restore: its streams, its progress, and its wait for the origins of its copies. */
export class RestoreShard<Facts> implements AsyncDisposable {
  readonly plan: SharedPlan<Facts>;
  readonly part: readonly PlannedPart[];
  /** This shard has run before. */
  readonly continues: boolean;
  readonly origins: AwaitedOrigins;
  readonly #repository: Repository;
  readonly #context: EventContext<AwaitEvent>;
  readonly #request: Request<Facts>;
  readonly #lines: ProgressNote["lines"];
  readonly #partOf: PartReader;
  readonly #awaited: ReadonlySet<string>;
  #writer: ProgressWriter | undefined;

  private constructor(
    context: EventContext<AwaitEvent>,
    repository: Repository,
    request: Request<Facts>,
    joined: Joined<Facts>,
  ) {
    [this.plan, this.part, this.continues] = [joined.plan, joined.part, joined.continues];
    this.origins = new AwaitedOrigins(context, repository, { ...request, restore: joined.plan.name });
    this.#context = context;
    this.#repository = repository;
    this.#request = request;
    this.#partOf = joined.partOf;
    this.#lines = joined.lines;
    this.#writer = joined.writer;
    this.#awaited = new Set(joined.part.flatMap(({ key, isAwaited }) => (isAwaited ? key : [])));
  }

  /** Throws USAGE for a repository that cannot be written, CANCELLED, the store's errors, and what `select` throws. */
  static async join<Facts>(
    context: EventContext<AwaitEvent>,
    repository: Repository,
    options: JoinOptions<Facts>,
  ): Promise<RestoreShard<Facts>> {
    const {
      shard: { index, count },
      dryRun,
    } = options;
    const request = { ...options, count };
    if (repository.store.asOf && !dryRun) throw readOnly(repository);
    for (;;) {
      const { plan, partOf } = await agreeOnPlan(context, repository, request, { dryRun }).catch((error: unknown) => {
        throw isRelightError(error, "FILE_SYSTEM") && isUnwritable(error) ? readOnly(repository, error) : error;
      });
      const part = await partOf(index);
      const names = await listProgress(repository, plan.name, index);
      const before = options.inherits && plan.follows ? await listOwn(repository.store, `${plan.follows}-shard-`) : [];
      const entries = new Map(part.map(({ key, state }) => [key, state.entry]));
      const inherited = (await readProgress(repository, progressNames(before))).lines.flatMap((line) => {
        const entry =
          line.state === "finished" && entries.get(keyOf({ account: line.account ?? "", stream: line.stream }));
        return entry ? { ...line, inherited: { messages: entry.messages, lastSequence: entry.lastSequence } } : [];
      });
      const own = (await readProgress(repository, names)).lines.filter((line) => options.inherits || !line.inherited);
      const lines = [...inherited, ...own];
      const place = { restore: plan.name, index, number: names.at(-1)?.number };
      const writer = dryRun ? undefined : new ProgressWriter(context, repository, place);
      const joined = new RestoreShard(context, repository, request, {
        plan,
        part,
        partOf,
        lines,
        writer,
        continues: names.length > 0,
      });
      // The last line of a stream counts, so these must not come after the shard's own.
      if (names.length === 0) writer?.add({ lines: inherited });
      await writer?.flush();
      // Another shard may have judged the plan before it saw this one's sign of life.
      if (dryRun || (await joined.#others()) !== undefined) return joined;
      await joined[Symbol.asyncDispose]();
    }
  }

  /** The journal of a shard whose streams are of one account. */
  journalFor(api: JetStreamApi): Promise<StreamJournal> {
    const account = this.part[0]?.state.entry.account ?? "";
    const earlier = { since: this.plan.since, lines: this.#lines.filter((line) => line.account === account) };
    return StreamJournal.open(this.#context, api, [earlier], this.#writer?.lineWriter(account));
  }

  /** Tells the other shards a stream's result. `key`: its name in the backup. */
  report(key: string, result: StreamRestoreResult): void {
    const { plan, stream: name } = result;
    const lastSequence = plan?.expected.streamLastSequence;
    if (result.status === "restored") {
      this.ready({ key, lastSequence, onServer: { name, created: result.done.info.created } });
    } else if (result.status === "skipped") {
      this.ready(result.isEarlier || plan?.merge ? { key, lastSequence, onServer: { name } } : { key });
    } else if (result.status === "refused" && plan?.refusals.every(({ code }) => code === "exists"))
      this.ready({ key });
  }

  /** Tells the other shards that a stream is complete, or stays as it is. */
  ready(stream: ReadyStream): void {
    const isAwaited = this.#awaited.has(stream.key);
    if (isAwaited || stream.onServer) this.#writer?.add({ ready: [stream] });
    if (isAwaited) this.#writer?.flushSoon(0);
  }

  /** The streams of other shards that are linked with one of this shard by copying, where that crosses shards. */
  async related(): Promise<readonly PlannedPart[]> {
    const linked = new Set(
      this.part.flatMap(({ key, awaits, isAwaited }) => (isAwaited || awaits.length > 0 ? key : [])),
    );
    if (linked.size === 0) return [];
    const all = await Array.fromAsync(readAhead([...Array(this.#request.count).keys()], 8, this.#partOf));
    const own = new Set(this.part.map(({ key }) => key));
    return relatedGroups(all.flat())
      .filter((group) => group.some(({ key }) => linked.has(key)))
      .flatMap((group) => group.filter(({ key }) => !own.has(key)));
  }

  /** Records the end. Throws LOCKED if the others have gone over to another plan, and the store's errors. */
  async end(errors: readonly RelightError[]): Promise<ShardEnd> {
    const passing = errors.find(({ code }) => code === "CANCELLED") ?? errors.find((error) => !isFinal(error));
    const exitCode = passing?.exitCode ?? (errors.length > 0 ? ExitCode.incomplete : ExitCode.ok);
    const end = { ...this.#request.shard, exitCode, plannedAt: this.plan.since };
    if (this.#writer === undefined) return { ...end, unfinished: [] };
    using writer = this.#writer;
    const finalState = errors.length > 0 ? "failed" : "done";
    await writer.flush(passing ? "stopped" : finalState);
    this.#writer = undefined;
    const unfinished = await this.#others();
    if (unfinished) return { ...end, unfinished };
    throw new RelightError("LOCKED", "the other shards restarted this restore with a different assignment of streams", {
      hint: "Rerun this shard with the same command.",
    });
  }

  /** Undefined if a newer plan has taken the place of this one before it had ended. */
  async #others(): Promise<readonly number[] | undefined> {
    const { plan, objects } = await newestPlan(this.#repository, this.#request);
    if (plan?.id !== this.plan.id) return !this.#writer && plan?.follows === this.plan.name ? [] : undefined;
    const states = new Map(progressNames(objects).map(({ index, state }) => [index, state]));
    return [...Array(this.#request.count).keys()].filter((index) => states.get(index) !== "done");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    using writer = this.#writer;
    // Best effort: it saves the next try some questions.
    await writer?.flush("stopped").catch(() => {});
  }
}

const lasting: readonly ExitCode[] = [ExitCode.usage, ExitCode.wrongKey, ExitCode.damaged];

/** Whether the same command would fail in the same way. */
const isFinal = ({ code, exitCode }: RelightError): boolean =>
  ["RESTORE_REFUSED", "STREAM_EXISTS", "ORIGIN_NOT_RESTORED"].includes(code) || lasting.includes(exitCode);

const isUnwritable = (error: RelightError): boolean =>
  (error.cause as NodeJS.ErrnoException | undefined)?.code === "EROFS" || isStoreRefusal(error);

const readOnly = ({ store }: Repository, cause?: RelightError): RelightError =>
  new RelightError("USAGE", `cannot write the plan for a sharded restore to ${store.address}`, {
    cause,
    hint: `Grant write access to restores/ in the repository, or restore without ${Flag.shard}.`,
  });
