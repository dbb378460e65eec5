import { ignoring } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { removesAcknowledged } from "../../jetstream/limit-of.ts";
import { holderOf, isUnfilled } from "../../jetstream/name-holder.ts";
import type { Session } from "../../jetstream/session.ts";
import { timings } from "../../jetstream/timings.ts";
import { askedOn, evaluateStream, expectEnds } from "../../source/evaluate-stream.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { pause } from "../../system/until.ts";
import { isAtomic, type PreparedRestore } from "../plan/prepare-restore.ts";
import { isAbandoned } from "../send/is-abandoned.ts";
import { settleConfig } from "../send/read-back.ts";
import { isStub } from "../send/remove-half-made.ts";
import type { LineWriter } from "./run-place.ts";
import type { StreamLine } from "./stream-line.ts";

/** The lines of an earlier run in one account. */
export interface EarlierLines {
  /** When it began; RFC 3339. */
  readonly since: string;
  /** Oldest first. */
  readonly lines: readonly StreamLine[];
}

export interface JournalWriter extends LineWriter {
  /** Set if the run has no record yet. It gets the lines that the new one begins with. */
  begin?(lines: readonly StreamLine[]): Promise<unknown>;
}

/** The last line of a stream, and when its run began. */
interface Noted {
  readonly line: StreamLine;
  readonly since: string;
}

/**
 * Notes which streams of one account a run has begun and finished. The server has the last word on each. The lines tell
 * what it cannot: the name that a stream got, where a cut one ends, and that a stream is this run's to replace or remove.
 */
export class StreamJournal {
  readonly finished = new Map<string, string>();
  /** Known after {@link settle}. */
  readonly leftovers = new Map<string, StreamInfo | undefined>();
  readonly #context: Context;
  readonly #writer: JournalWriter | undefined;
  readonly #openedAt: number;
  #earlier: readonly Noted[];
  #coming: PreparedRestore[] = [];
  readonly #written = new Map<string, Promise<unknown>>();

  private constructor(context: Context, earlier: readonly Noted[], writer: JournalWriter | undefined) {
    this.#context = context;
    this.#writer = writer;
    this.#openedAt = clockOf(context).monotonic();
    this.#earlier = earlier;
  }

  /** Asks the server which streams of earlier runs are complete. It changes nothing. A dry run needs no writer. */
  static async open(
    context: Context,
    api: JetStreamApi,
    earlier: readonly EarlierLines[],
    writer: JournalWriter | undefined,
  ): Promise<StreamJournal> {
    const all = earlier.flatMap(({ since, lines }) => lines.map((line): Noted => ({ line, since })));
    const last = [...new Map(all.map((one) => [one.line.stream, one])).values()];
    const journal = new StreamJournal(context, last, writer);
    await journal.#findFinished(api, last);
    return journal;
  }

  /** Waits until the transfers of earlier runs have ended, and finds out what became of them. */
  async settle(session: Session): Promise<void> {
    const { api } = session;
    const begun = this.#earlier.filter(({ line }) => line.state !== "finished" && !this.leftovers.has(line.as));
    const open = begun.filter(({ line }) => !this.finished.has(line.stream));
    if (open.length > 0) {
      // A transfer that was complete when its process was killed may still become a stream.
      const passedMs = clockOf(this.#context).monotonic() - this.#openedAt;
      await pause(this.#context, timings.cutOffRestoreUnseen.withinMs - passedMs);
      await this.#findFinished(api, open);
    }
    await inParallel(begun, 16, async ({ line, since }) => {
      const isFinished = this.finished.has(line.stream);
      if (isFinished && !line.settleConfig) return;
      // Replicas without a leader may be silent. Their marks tell what they are.
      const info = await api.findStream(line.as).catch(ignoring("TIMEOUT", "STREAM_OFFLINE"));
      if (isFinished) {
        if (info && !info.config.sealed) await settleConfig(session, info.config);
      } else if (info ? isHalfMade(info, line, since) : await isStub(session, line.as).catch(ignoring("TIMEOUT"))) {
        this.leftovers.set(line.as, info);
      }
    });
    this.#earlier = this.#earlier.flatMap(({ line, since }) => {
      if (this.finished.has(line.stream)) return { line: { ...line, state: "finished" }, since };
      return this.leftovers.has(line.as) ? { line, since } : [];
    });
  }

  async begin(ordered: readonly PreparedRestore[]): Promise<void> {
    this.#coming = ordered.filter(({ plan }) => plan.action === "create" || plan.action === "replace");
    const [first] = this.#coming;
    if (!first || !this.#writer?.begin) return;
    const written = this.#writer.begin([...this.#earlier.map(({ line }) => line), startLine(first)]);
    this.#written.set(first.source.stream, written);
    await written;
  }

  /** Throws what the writer throws: a stream that no line names could not be told from somebody else's. */
  async starts(prepared: PreparedRestore): Promise<void> {
    const { stream } = prepared.source;
    if (this.#writer && !this.#written.has(stream)) {
      const others = this.#coming
        .splice(0, this.#writer.ahead)
        .filter(({ source }) => source.stream !== stream && !this.#written.has(source.stream));
      const some = [prepared, ...others];
      const written = this.#writer.write(some.map(startLine));
      for (const { source } of some) this.#written.set(source.stream, written);
    }
    await this.#written.get(stream);
  }

  /** Never throws. */
  async finishes(prepared: PreparedRestore, { state, config }: StreamInfo): Promise<void> {
    this.leftovers.delete(prepared.plan.stream);
    this.#earlier = this.#earlier.filter(({ line }) => line.state === "finished" || line.as !== prepared.plan.stream);
    const last = { lastSequence: state.last_seq, streamLastSequence: state.last_seq, lastTime: state.last_ts };
    const line: StreamLine = { ...startLine(prepared), state: "finished", ...last };
    // Only the messages of the backup can stand in for this line. They do not if they have new times or are consumed,
    // and a stream that is to be replaced has them too.
    const { action, route } = prepared.plan;
    const isProvable = action === "create" && route !== "by-message" && !removesAcknowledged(config);
    if (isProvable) this.#writer?.add([line]);
    else await this.#writer?.write([line]).catch(() => {});
  }

  async #findFinished(api: JetStreamApi, noted: readonly Noted[]): Promise<void> {
    await inParallel(noted, 16, async ({ line, since }) => {
      const info = await api.findStream(line.as).catch(() => undefined);
      if (info && (await isComplete(api, info, line, since))) this.finished.set(line.stream, line.as);
    });
  }
}

function startLine(prepared: PreparedRestore): StreamLine {
  const { source, plan, facts, backup } = prepared;
  const durable = facts.consumers.filter(
    ({ name, config }) => config.durable_name && plan.expected.consumers.includes(name),
  );
  return {
    stream: source.stream,
    as: plan.stream,
    state: plan.action === "replace" ? "replacing" : "creating",
    consumers: durable.length,
    settleConfig: plan.settleConfig,
    isAtomic: isAtomic(prepared),
    created: backup.created,
    lastSequence: facts.lastSequence,
    streamLastSequence: facts.streamLastSequence,
    lastTime: null,
  };
}

async function isComplete(api: JetStreamApi, info: StreamInfo, line: StreamLine, since: string): Promise<boolean> {
  const { state } = info;
  const { inherited } = line;
  const holder = holderOf(info);
  const isMarked = isUnfilled(holder) || holder.kind === "creating";
  if (line.state === "replacing" || isMarked || state.last_seq < line.streamLastSequence) return false;
  const expected = expectEnds({
    lastSequence: line.streamLastSequence,
    last: { sequence: line.lastSequence, time: line.lastTime },
    // The name was free when the run began, so only the run can have put older messages there.
    storedBy: line.state === "creating" ? since : undefined,
  });
  const verdict = await evaluateStream(askedOn(api, info), expected).catch(() => "unproven");
  if (verdict !== "back" && verdict !== "unproven") return false;
  // A stream may have lost messages since an ended restore, which is a likely reason to run the command again.
  if (inherited) {
    const isWhole = state.messages >= inherited.messages && state.last_seq >= inherited.lastSequence;
    return isWhole && (verdict === "back" || inherited.messages === 0);
  }
  if (line.state === "finished") return true;
  if (await isAbandoned(api, info, line.created).catch(() => false)) return false;
  return (verdict === "back" || state.messages === 0) && state.consumer_count >= line.consumers;
}

/** Whether a stream that is not complete is the run's, and has nothing that was published since. */
function isHalfMade({ config, state }: StreamInfo, line: StreamLine, since: string): boolean {
  if (line.state !== "creating") return false;
  if (isUnfilled(holderOf({ config }))) return true;
  if (state.messages > 0) return Date.parse(state.last_ts) < Date.parse(since);
  return !line.isAtomic || state.last_seq >= line.streamLastSequence;
}
