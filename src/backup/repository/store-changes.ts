import { unlessTooLarge } from "../../jetstream/link-limit.ts";
import type { StreamRecord } from "../../repository/stream-record.ts";
import { type CheckedBackup, checkBackup, type LastBackup } from "./check-backup.ts";
import { compareEnd } from "./continue-stream.ts";
import { sizeDisagrees } from "./disagreement.ts";
import { type SeenStream, seeStream } from "./live-messages.ts";
import type { StoreContext } from "./store-context.ts";
import { type StoredMessages, storeAllMessages, storeNewMessages } from "./store-messages.ts";

export interface StoredChanges {
  readonly stored: StoredMessages;
  readonly how: "continued" | "whole";
  /** What the server says about the last backup, now that the stream was read. */
  readonly checked?: CheckedBackup;
}

export interface CheckedBase {
  readonly last: LastBackup;
  readonly checked: CheckedBackup;
  /** All stored messages were compared. */
  readonly isInDoubt: boolean;
}

/** Stores a stream that has no backup. A killed run may have stored a part of it. */
export async function storeFirst(context: StoreContext, first: SeenStream): Promise<StoredChanges> {
  const resumed = await resume(context, first, undefined);
  if (resumed.kind === "stored") return { stored: resumed.stored, how: "continued" };
  return { stored: await storeAllMessages(context, first, undefined), how: "whole" };
}

/** Continues the last backup if the server confirms it, and stores the whole stream otherwise. */
export async function storeChanges(
  context: StoreContext,
  first: SeenStream,
  { last, checked, isInDoubt }: CheckedBase,
): Promise<StoredChanges> {
  const see = (): Promise<SeenStream> => seeStream(context.session, first.info.config.name, context.now);
  const storeAll = async (seen: SeenStream, verdict: CheckedBackup): Promise<StoredChanges> => ({
    stored: await storeAllMessages(context, seen, last.record),
    ...{ how: "whole", checked: verdict },
  });
  if (checked.kind !== "unread" && checked.kind !== "confirmed") return await storeAll(first, checked);
  const base = checked.kind === "confirmed" ? checked.record : last.record;
  const resumed = await resume(context, first, base);
  const result = resumed.kind === "unconfirmed" ? await storeNewMessages(context, first, base) : resumed;
  if (result.kind !== "stored") return await storeAll(await see(), result);
  const { stored } = result;
  if (isInDoubt || !sizeDisagrees(last.record, stored)) return { stored, how: "continued", checked };
  const inFull = await checkBackup(context, last, { info: stored.info, isInDoubt: true });
  return await storeChanges(context, await see(), { last, checked: inFull, isInDoubt: true });
}

/** Resumes from the checkpoint of a killed run, if there is one after the last backup. */
async function resume(
  context: StoreContext,
  first: SeenStream,
  known: StreamRecord | undefined,
): ReturnType<typeof storeNewMessages> {
  const { config, created } = first.info;
  const part = context.run.findPart(context.account, config.name);
  if (part?.created !== created || part.through <= (known?.through ?? 0)) return { kind: "unconfirmed" };
  // The killed run may have started a new branch without reporting it.
  const end = known && (await unlessTooLarge(compareEnd(context, known, first.info)));
  if (known && end === undefined) return { kind: "unconfirmed" };
  if (end?.other !== undefined) return { kind: "diverged", reason: end.other };
  const resumed = await storeNewMessages(context, first, part);
  return resumed.kind === "stored" ? resumed : { kind: "unconfirmed" };
}
