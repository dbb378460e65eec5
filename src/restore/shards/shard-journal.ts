import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import type { Session } from "../../jetstream/session.ts";
import { askedOn, expectEnds, judgeStream } from "../../source/judge-stream.ts";
import { inParallel } from "../../system/in-parallel.ts";
import {
  awaitTransfers,
  finishedLine,
  finishedOf,
  type Journal,
  type JournalLine,
  removeUnfinished,
  startLine,
} from "../pending/journal-lines.ts";
import type { PendingRestores } from "../pending/pending-restores.ts";
import { endsOf } from "../pending/stream-progress.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";
import type { ProgressWriter, ShardLine } from "./shard-progress.ts";

/** Streams are noted as begun this many at a time, so that few wait for the store. */
const notedAhead = 32;

/** The journal of one shard in one account. It lies in the repository, so another host can continue it. */
export class ShardJournal implements Journal {
  readonly finished: ReadonlyMap<string, string>;
  /** As with such a time, even a single stream needs the journal. */
  readonly hasRelativeTime = true;
  readonly #account: string;
  readonly #writer: ProgressWriter | undefined;
  readonly #since: string;
  #earlier: readonly JournalLine[];
  #coming: PreparedRestore[] = [];
  readonly #noted = new Map<string, Promise<void>>();

  private constructor(start: JournalStart, finished: ReadonlyMap<string, string>) {
    this.finished = finished;
    this.#account = start.account;
    this.#writer = start.writer;
    this.#since = start.since;
    this.#earlier = start.lines;
  }

  /** Asks the server which streams of earlier runs are complete. It changes nothing. */
  static async open(api: JetStreamApi, start: JournalStart): Promise<ShardJournal> {
    const last = new Map(start.lines.map((line) => [line.stream, line]));
    await inParallel([...last.values()], 16, async (line) => {
      if (!(await stillCounts(api, line))) last.delete(line.stream);
    });
    const lines = [...last.values()];
    // A transfer that was complete when its process was killed may still become a stream.
    if (start.writer) await awaitTransfers({ lines, isNoted: () => true });
    return new ShardJournal({ ...start, lines }, await finishedOf(api, lines, start.since));
  }

  async cleanUp(session: Session, pending: PendingRestores): Promise<void> {
    const lines = this.#earlier;
    this.#earlier = [];
    // The notes of the killed run were on its own host, so each stream that it had begun may be half-made.
    await removeUnfinished(session, pending, {
      lines,
      since: this.#since,
      finished: this.finished,
      isNoted: () => true,
    });
  }

  async begin(ordered: readonly PreparedRestore[]): Promise<void> {
    this.#coming = ordered.filter(({ plan }) => plan.action === "create");
  }

  /** Throws the store's errors: a stream that no note names could not be told from somebody else's. */
  async starts(prepared: PreparedRestore): Promise<void> {
    const { stream } = prepared.source;
    if (!this.#noted.has(stream)) {
      const others = this.#coming
        .splice(0, notedAhead)
        .filter(({ source }) => source.stream !== stream && !this.#noted.has(source.stream));
      const some = [prepared, ...others];
      this.#add(some.map(startLine));
      const written = this.#writer?.flush() ?? Promise.resolve();
      for (const { source } of some) this.#noted.set(source.stream, written);
    }
    await this.#noted.get(stream);
  }

  finishes(prepared: PreparedRestore, info: StreamInfo): void {
    this.#add([finishedLine(prepared, info)]);
    // Another try would replace the stream again, with what was published to it since.
    if (prepared.plan.action === "replace") this.#writer?.flushSoon(0);
  }

  async end(): Promise<void> {}

  #add(lines: readonly JournalLine[]): void {
    this.#writer?.add({ lines: lines.map((line) => ({ ...line, account: this.#account })) });
  }
}

/** A stream may have lost messages since an earlier restore, which is a likely reason to run the command again. */
async function stillCounts(api: JetStreamApi, line: ShardLine): Promise<boolean> {
  if (line.inherited === undefined) return true;
  const { messages, lastSequence } = line.inherited;
  const info = await api.findStream(line.as);
  if (!info || info.state.messages < messages || info.state.last_seq < lastSequence) return false;
  return messages === 0 || (await judgeStream(askedOn(api, info), expectEnds(endsOf(line))).catch(() => {})) === "back";
}

interface JournalStart {
  /** As the backup calls it. */
  readonly account: string;
  /** Those of earlier runs, oldest first. */
  readonly lines: readonly ShardLine[];
  /** When the restore began; RFC 3339. */
  readonly since: string;
  /** Undefined in a dry run. */
  readonly writer: ProgressWriter | undefined;
}
