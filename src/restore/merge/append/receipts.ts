import { readFromSequence } from "../../../backup/reader/read-messages.ts";
import { ignoring, isRelightError, RelightError } from "../../../errors.ts";
import type { EntryBatch } from "../../../formats/archive/archive-sink.ts";
import { messagesOf } from "../../../formats/message-batches.ts";
import { shellCommand } from "../../../hints/shell-command.ts";
import { hasErrCode, requestError } from "../../../jetstream/api-error.ts";
import { ApiErrorCode, busyCodes } from "../../../jetstream/api-error-codes.ts";
import type { AccountInfo, StreamConfig, StreamInfo } from "../../../jetstream/api-types.ts";
import { ackIn } from "../../../jetstream/permission-denied.ts";
import { interimNames } from "../../../jetstream/restore-leftovers.ts";
import type { Session } from "../../../jetstream/session.ts";
import { timings } from "../../../jetstream/timings.ts";
import { type Appended, joinAppended } from "../../../repository/restores/appended.ts";
import type { Context } from "../../../system/context.ts";
import { retry } from "../../../system/until.ts";
import { limitsFor } from "../../plan/account-limits.ts";
import { rawHeaders } from "../../send/publish/message-publisher.ts";
import { fetchLeaderInfo } from "../../swap/leader-info.ts";
import type { Original } from "./appended-message.ts";

/**
 * An append keeps its journal in a temporary stream. Each message is published with a reply subject of that stream, so
 * the server stores its acknowledgement there, also if the process is killed at that moment.
 */
const subjectsOf = (stream: string): { readonly all: string; readonly step: string; readonly ack: string } => {
  const base = `_RELIGHT.APPEND.${stream}`;
  return { all: `${base}.>`, step: `${base}.step`, ack: `${base}.ack` };
};

export const stepSubject = (stream: string): string => subjectsOf(stream).step;

/** Matches the reply subjects of one append. */
export const anyReceiptSubject = (stream: string): string => `${subjectsOf(stream).ack}.>`;

export const receiptSubject = (stream: string, { time, sequence }: Original): string =>
  `${subjectsOf(stream).ack}.${time}.${sequence}`;

/** What a run writes before it sends more messages, and at its end. It has those that were stored since the last one. */
export interface Step extends Appended {
  /** The messages that follow get higher sequences than this. Undefined: the append is complete. */
  readonly after?: number | undefined;
  /** Set in the first step of a try. What the try before it sent last is in no step. */
  readonly isFirst?: boolean | undefined;
}

/** What the receipts of a stream say. */
export interface FoundReceipts {
  readonly appended: readonly Appended[];
  /** The run was killed, or is still at work. */
  readonly isUnfinished: boolean;
}

/** A leader that dies may have stored messages without an acknowledgement. They lie this near to the last step. */
const doubted = 100_000;
/** With its subject and the steps. */
export const receiptBytes = (stream: string): number => 200 + 2 * stream.length;

/** Undefined if the stream has none. Throws what reading a stream throws. */
export async function readReceipts(
  context: Context,
  session: Session,
  stream: string,
): Promise<FoundReceipts | undefined> {
  const info = await fetchLeaderInfo(session, interimNames.receipts(stream), context);
  if (!info) return undefined;
  const found: Appended[] = [];
  let last = undefined as Step | undefined;
  let sinceLast: Appended[] = [];
  const endTry = (): void => {
    if (last?.after === undefined) return;
    found.push(...sinceLast, { created: last.created, originals: [], at: [[last.after + 1, last.after + doubted]] });
  };
  const messages = (batch: EntryBatch): void => {
    for (const { subject, payload } of messagesOf(batch)) {
      if (subject === subjectsOf(stream).step) {
        const step = JSON.parse(Buffer.from(payload).toString()) as Step;
        if (step.isFirst) endTry();
        found.push(step);
        // The receipts of a run that was overtaken may come late.
        sinceLast = sinceLast.filter(({ at }) => !step.isFirst && !isWithin(at, step.at));
        last = step;
        continue;
      }
      const [time = "0", old] = subject.split(".").slice(-2);
      const { seq, error, stream: into } = ackIn(payload);
      if (last && seq && !error && into === stream) {
        sinceLast.push(appendedAt(last.created, { sequence: Number(old), time: BigInt(time) }, seq));
      }
    }
  };
  const reading = { sink: { messages, room: async () => {} }, signal: context.signal };
  // Another run may have ended meanwhile. It has made its record before it removed them.
  if ((await readFromSequence(session, info, 1, reading).catch(ignoring("STREAM_NOT_FOUND"))) === undefined) return;
  endTry();
  return { appended: joinAppended([...found, ...sinceLast]), isUnfinished: last?.after !== undefined };
}

const isWithin = ([place]: Appended["at"], spans: Appended["at"]): boolean =>
  place !== undefined && spans.some(([first, last]) => first <= place[0] && place[0] <= last);

/** One message that got the sequence `place`. Pure. */
export const appendedAt = (created: string, { sequence, time }: Original, place: number): Appended => ({
  created,
  at: [[place, place]],
  originals: [[sequence, sequence, String(time), String(time)]],
});

/** Throws what the API throws. */
export const removeReceipts = ({ api }: Session, stream: string): Promise<void> =>
  api.deleteStream(interimNames.receipts(stream));

export function keptReceiptsNote(stream: string): string {
  const name = interimNames.receipts(stream);
  const remove = shellCommand`nats stream rm ${name} --force`;
  return `this append is not recorded in a repository, so stream "${name}" was kept to prevent duplicates on a rerun. After you delete the backup, remove the stream: ${remove}`;
}

/** One run's hold on the receipts. Each step expects the one before it, so a run notices that another has taken over. */
export class Receipts {
  /** The same for all runs that share these receipts. */
  readonly token: string;
  readonly #session: Session;
  readonly #stream: string;
  #lastStep: number | undefined;

  private constructor(session: Session, stream: string, { created }: StreamInfo) {
    this.#session = session;
    this.#stream = stream;
    this.token = Date.parse(created).toString(36);
  }

  /** Creates the stream unless it is there. Throws what the API throws. */
  static async open(session: Session, live: StreamConfig, account: AccountInfo, messages: number): Promise<Receipts> {
    const { name, storage = "file", num_replicas = 1, placement } = live;
    const config: StreamConfig = {
      name: interimNames.receipts(name),
      description: `relight: which lost messages were appended to ${name}`,
      subjects: [subjectsOf(name).all],
      storage,
      num_replicas,
      discard: "new",
      ...(placement && { placement }),
      ...(limitsFor(account, live).max_bytes_required && { max_bytes: 65_536 + 2 * messages * receiptBytes(name) }),
    };
    const { api } = session;
    return new Receipts(session, name, (await api.findStream(config.name)) ?? (await api.createStream(config)));
  }

  /**
   * The first step takes the append over from any other run. Throws LOCKED if another one has done that since,
   * RESTORE_FAILED if the server refuses the step, CANCELLED, and what a request throws.
   */
  write(context: Context, step: Step): Promise<void> {
    // A cluster cannot compare the sequence while it replicates another step. And it confirms a new stream before every
    // server knows its subjects. Nothing was stored in either case, so a retry is safe.
    const isTransient = (error: unknown): boolean =>
      hasErrCode(...busyCodes)(error) || isRelightError(error, "JETSTREAM_UNAVAILABLE");
    return retry(context, timings.replication, () => this.#publish(step), isTransient);
  }

  async #publish(step: Step): Promise<void> {
    const { connection, timeoutMs: timeout } = this.#session.api;
    const subject = subjectsOf(this.#stream).step;
    const expecting = `NATS/1.0\r\nNats-Expected-Last-Subject-Sequence: ${this.#lastStep}\r\n\r\n`;
    const headers = rawHeaders(Buffer.from(this.#lastStep === undefined ? "" : expecting));
    const answer = await connection.request(subject, JSON.stringify(step), { timeout, ...headers }).catch((error) => {
      throw requestError(subject, error, connection.isClosed());
    });
    const { seq, error } = ackIn(answer.data);
    const context = { stream: this.#stream, errCode: error?.err_code };
    if (error?.err_code === ApiErrorCode.wrongLastSequence) {
      throw new RelightError("LOCKED", `another process is now appending to "${this.#stream}"`, {
        context,
        hint: "Wait for the other process to finish. If it was interrupted, rerun this command. No duplicates will be added.",
      });
    }
    if (error || !seq) {
      const reason = error?.description ?? "unexpected reply from another client";
      throw new RelightError("RESTORE_FAILED", `failed to record the progress of the append: ${reason}`, { context });
    }
    this.#lastStep = seq;
  }
}
