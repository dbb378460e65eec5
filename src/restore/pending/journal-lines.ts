import { setTimeout as sleep } from "node:timers/promises";
import type { RelightError } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { restoreLeftover } from "../../jetstream/restore-leftovers.ts";
import type { Session } from "../../jetstream/session.ts";
import { askedOn, expectEnds, judgeStream } from "../../source/judge-stream.ts";
import { inParallel } from "../../system/in-parallel.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";
import { settleConfig } from "../send/read-back.ts";
import { isStub } from "../send/remove-half-made.ts";
import type { LastMessage } from "./pending-restore.ts";
import type { PendingRestores } from "./pending-restores.ts";
import { endsOf } from "./stream-progress.ts";

/** Notes which streams a restore has begun and finished, so that the same command can continue it. */
export interface Journal {
  /** The streams that the earlier run has restored, with their names on the server. */
  readonly finished: ReadonlyMap<string, string>;
  /** The command has a time such as "2h". Then the restore of a single stream needs a journal too. */
  readonly hasRelativeTime: boolean;
  /** Removes what the earlier run left half-made, unless something was published to it since. */
  cleanUp(session: Session, pending: PendingRestores): Promise<void>;
  /** `ordered`: the streams in the order in which they will begin. */
  begin(ordered: readonly PreparedRestore[]): Promise<void>;
  /** The stream is not touched before this has ended. */
  starts(prepared: PreparedRestore): void | Promise<void>;
  finishes(prepared: PreparedRestore, info: StreamInfo): void;
  end(results: readonly { readonly error?: RelightError; readonly stream: string }[]): Promise<void>;
}

/** One line when a stream is begun, and one when it is finished. */
export interface JournalLine extends LastMessage {
  /** Its name in the backup, and on the server. */
  readonly stream: string;
  readonly as: string;
  readonly state: "creating" | "replacing" | "finished";
  readonly consumers: number;
  readonly settleConfig: boolean;
}

/** A server gives up a restore after 5 s without data. Only then is it clear what is left. */
const settleMs = 6_000;

export function startLine({ source, plan, facts }: PreparedRestore): JournalLine {
  const { lastSequence, streamLastSequence } = facts;
  const durable = facts.consumers.filter(
    ({ name, config }) => config.durable_name && plan.expected.consumers.includes(name),
  );
  return {
    stream: source.stream,
    as: plan.stream,
    state: plan.action === "replace" ? "replacing" : "creating",
    consumers: durable.length,
    settleConfig: plan.settleConfig,
    lastSequence,
    streamLastSequence,
    lastTime: null,
  };
}

export function finishedLine(prepared: PreparedRestore, { state }: StreamInfo): JournalLine {
  const last = { lastSequence: state.last_seq, streamLastSequence: state.last_seq, lastTime: state.last_ts };
  return { ...startLine(prepared), state: "finished", ...last };
}

/** Asks the server which streams are complete. `lines`: the last one of each stream. `since`: when the run began. */
export async function finishedOf(
  api: JetStreamApi,
  lines: readonly JournalLine[],
  since: string,
): Promise<Map<string, string>> {
  const finished = new Map<string, string>();
  await inParallel(lines, 16, async (line) => {
    const info = await api.findStream(line.as).catch(() => undefined);
    if (info && (await isFinished(api, info, line, since))) finished.set(line.stream, line.as);
  });
  return finished;
}

async function isFinished(api: JetStreamApi, info: StreamInfo, line: JournalLine, since: string): Promise<boolean> {
  if (line.state === "replacing" || restoreLeftover(info.config)) return false;
  const ends = { ...endsOf(line), storedBy: line.state === "creating" ? since : undefined };
  const verdict = await judgeStream(askedOn(api, info), expectEnds(ends)).catch(() => "unproven");
  if (line.state === "finished") return verdict === "back" || verdict === "unproven";
  const isWhole = verdict === "back" || (verdict === "unproven" && info.state.messages === 0);
  return isWhole && info.state.consumer_count >= line.consumers;
}

export interface EarlierRun {
  readonly since: string;
  /** The last one of each stream. */
  readonly lines: readonly JournalLine[];
  readonly finished: Journal["finished"];
  /** Whether the run may have left the stream of this name half-made. */
  readonly isNoted: (name: string) => boolean;
}

/** Waits until the servers have given up the transfers of an earlier run, if it may have had one. */
export async function awaitTransfers({ lines, isNoted }: Pick<EarlierRun, "lines" | "isNoted">): Promise<void> {
  if (lines.some(({ state, as }) => state !== "finished" && isNoted(as))) await sleep(settleMs);
}

/** See {@link Journal.cleanUp}. */
export async function removeUnfinished(
  session: Session,
  pending: PendingRestores,
  { since, lines, finished, isNoted }: EarlierRun,
): Promise<void> {
  const { api } = session;
  for (const { stream, as, state, ...line } of lines.filter((one) => one.state !== "finished")) {
    const info = await api.findStream(as);
    if (finished.has(stream)) {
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
