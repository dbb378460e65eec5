import { backupStream } from "../../../backup/stream/backup-stream.ts";
import { type ErrorCode, isRelightError, RelightError } from "../../../errors.ts";
import type { StreamConfig, StreamInfo } from "../../../jetstream/api-types.ts";
import { withMeanwhile } from "../../state/pending-restores.ts";
import { warningMark } from "../recovery-request.ts";
import {
  accountOf,
  ask,
  type CarriedOut,
  pendingRestoreOf,
  placeOf,
  planOutdated,
  type StepContext,
  streamOf,
} from "./step-context.ts";

const silence: ReadonlySet<ErrorCode> = new Set(["TIMEOUT", "STREAM_OFFLINE", "JETSTREAM_UNAVAILABLE"]);

/**
 * Deletes the remains of a lost stream, and saves the messages that arrived there first. If the stream's servers are
 * dead, the server applies the deletion without answering.
 */
export async function deleteStub(context: StepContext): Promise<CarriedOut> {
  const { api } = accountOf(context);
  const stub = await askStub(context);
  const seen = stub.kind === "silent" ? stub.text : await saveMessages(context, stub.info);
  // Delete the stream even if it was not found: on 2.10, an interrupted restore leaves a name that is listed and taken.
  try {
    return { evidence: [seen, await ask(api, `STREAM.DELETE.${streamOf(context)}`)] };
  } catch (error) {
    if (isRelightError(error, "STREAM_NOT_FOUND")) return { evidence: [seen, "it was already deleted"] };
    throw error;
  }
}

const keyOf = ({ step: { target } }: StepContext): string => `${target.account}/${target.stream}`;

type Stub =
  | { readonly kind: "answered"; readonly info: StreamInfo }
  | { readonly kind: "silent"; readonly text: string };

/** Throws if a stream with a leader does not answer: it may hold new messages. */
async function askStub(context: StepContext): Promise<Stub> {
  const { api } = accountOf(context);
  const stream = streamOf(context);
  const hasLeader = context.view.streamsByKey.get(keyOf(context))?.leader != null;
  try {
    const info = hasLeader
      ? await api.streamInfo(stream)
      : await api.request<StreamInfo>(`STREAM.INFO.${stream}`, undefined, { timeoutMs: 2_000 });
    return { kind: "answered", info };
  } catch (error) {
    if (!isRelightError(error)) throw error;
    if (error.code !== "STREAM_NOT_FOUND" && (hasLeader || !silence.has(error.code))) throw error;
    return { kind: "silent", text: `it did not answer: ${error.message}` };
  }
}

/** Returns what the stream held, in words. Throws if it has messages that could not be saved. */
async function saveMessages(context: StepContext, info: StreamInfo): Promise<string> {
  const { step, view } = context;
  const stream = streamOf(context);
  const { lastSeq, newer } = step.arguments;
  let { state } = info;
  const held = `it held ${state.messages} messages and ended at sequence ${state.last_seq}`;
  // A restore that was cut off has left nothing that the backup lacks.
  if (lastSeq !== null && state.last_seq <= lastSeq) return held;
  if (
    state.messages > 0 &&
    !view.request.words.restore.includes(keyOf(context)) &&
    pendingRestoreOf(context) === null
  ) {
    throw planOutdated(`${stream} holds ${state.messages} messages, so it is not an empty stub`);
  }
  // An empty stream would go on acknowledging messages until it is deleted.
  if (state.messages === 0 && info.cluster?.leader && (await blockPublishers(context, info.config))) {
    ({ state } = await accountOf(context).api.streamInfo(stream));
  }
  if (state.messages === 0) return held;
  const aside = { ...(await setAside(context)), firstTime: state.first_ts };
  // Messages that are in the backup too must not be restored twice.
  const isNewer = Date.parse(state.first_ts) > Date.parse(step.givesUp[0]?.backup?.takenAt ?? "");
  const saved = `the ${aside.messages} messages that it held were saved to ${aside.backup}`;
  // A mirror must keep the sequences of its origin, and copies the newer messages from there.
  if (info.config.mirror) return saved;
  if (newer !== "follow" || !isNewer) return `${warningMark}${saved}, and are not added to the restored stream`;
  await context.note((ledger) => withMeanwhile(ledger, step.target, aside));
  return saved;
}

/** A backup of the stream that took a lost stream's name. */
interface SetAside {
  readonly backup: string;
  readonly messages: number;
  readonly lastSeq: number;
}

/**
 * Saves the messages of the stream that replaced a lost one, before it is deleted. Blocks its publishers first, because
 * no acknowledged message may be lost. Throws what the backup throws. The stream then accepts messages again.
 */
async function setAside(context: StepContext): Promise<SetAside> {
  const session = accountOf(context);
  const { api } = session;
  const stream = streamOf(context);
  const { config } = await api.streamInfo(stream);
  const quiet = await blockPublishers(context, config);
  try {
    const directory = placeOf(context, "meanwhile");
    const { manifest } = await backupStream(session, {
      unlistedConsumers: true,
      stream,
      directory,
      tool: context.tool,
      signal: context.signal,
    });
    const { state } = await api.streamInfo(stream);
    const { messages, streamLastSequence: lastSeq } = manifest.content;
    // A mirror cannot be blocked. What it receives has been acknowledged by its origin.
    if (state.last_seq > lastSeq && !config.mirror) {
      throw new RelightError("SOURCE_CHANGED", `"${stream}" received messages after it was backed up`, {
        hint: "Stop its publishers for a moment, then run the command again.",
      });
    }
    return { backup: directory, messages, lastSeq };
  } catch (error) {
    if (quiet) await api.updateStream(config);
    throw error;
  }
}

/**
 * Blocks publishers by giving the stream an unused subject. Returns false if the stream has no subjects, or the server
 * refuses.
 */
async function blockPublishers({ step, account }: StepContext, config: StreamConfig): Promise<boolean> {
  if (config.mirror || config.sealed || account === undefined) return false;
  const { sources: _, ...rest } = config;
  try {
    await account.api.updateStream({ ...rest, subjects: [`_relight.aside.${step.target.stream}`] });
    return true;
  } catch (error) {
    if (isRelightError(error, "API_ERROR")) return false;
    throw error;
  }
}
