import { backupStream } from "../../../backup/stream/backup-stream.ts";
import { isRelightError, RelightError } from "../../../errors.ts";
import type { StreamConfig } from "../../../jetstream/api-types.ts";
import { accountOf, placeOf, type StepContext, streamOf } from "./step-context.ts";

/** A backup of the stream that took a lost stream's name. */
export interface SetAside {
  readonly backup: string;
  readonly messages: number;
  readonly lastSeq: number;
}

/**
 * Saves the messages of the stream that replaced a lost one, before it is deleted. Blocks its publishers first, because
 * no acknowledged message may be lost. Throws what the backup throws. The stream then accepts messages again.
 */
export async function setAside(context: StepContext): Promise<SetAside> {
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
export async function blockPublishers({ step, account }: StepContext, config: StreamConfig): Promise<boolean> {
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
