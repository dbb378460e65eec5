import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { Msg } from "@nats-io/nats-core";
import { RelightError } from "../../errors.ts";
import type { Session } from "../../jetstream/session.ts";

/** How long another process gets to answer. */
const answerMs = 250;

interface Claim {
  readonly relightMerge: string;
  readonly api: string;
  readonly streams: readonly string[];
}

/**
 * Keeps two processes from merging one stream at the same time. The claim is a subscription, so it holds for every host
 * and ends with its process. A user who may not use the subject gets no such protection. Throws LOCKED.
 */
export async function claimStreams({ api }: Session, streams: readonly string[]): Promise<Disposable> {
  const { connection, prefix, inboxPrefix = "_INBOX" } = api;
  const subject = `${inboxPrefix}.relight-merge`;
  const id = randomBytes(8).toString("hex");
  const own = new Set(streams);
  const claim = (names: readonly string[]): string => JSON.stringify({ relightMerge: id, api: prefix, streams: names });
  let isHeld = false;
  let taken: string | undefined;
  const hear = (error: Error | null, message: Msg): void => {
    const other = error ? undefined : claimIn(message.string());
    const shared = other?.api === prefix && other.relightMerge !== id && other.streams.find((name) => own.has(name));
    if (!other || !shared) return;
    // Of two that begin together, the one with the lower id goes on.
    if (message.subject !== subject || (!isHeld && other.relightMerge < id)) taken = shared;
    else connection.publish(`${subject}.${other.relightMerge}`, claim([shared]));
  };
  const subscriptions = [subject, `${subject}.${id}`].map((one) => connection.subscribe(one, { callback: hear }));
  const release = (): void => {
    if (!connection.isClosed()) for (const subscription of subscriptions) subscription.unsubscribe();
  };
  // A message has room for so many long names.
  for (let at = 0; at < streams.length; at += 200) connection.publish(subject, claim(streams.slice(at, at + 200)));
  await connection.flush();
  await sleep(answerMs);
  isHeld = true;
  if (taken === undefined) return { [Symbol.dispose]: release };
  release();
  throw new RelightError("LOCKED", `another process is merging "${taken}" right now; nothing was changed`, {
    context: { stream: taken },
    hint: "Let it finish. If it is killed, run this command again.",
  });
}

function claimIn(text: string): Claim | undefined {
  try {
    const claim = JSON.parse(text) as Claim;
    return /^[0-9a-f]{16}$/.test(claim.relightMerge) && Array.isArray(claim.streams) ? claim : undefined;
  } catch {
    return undefined;
  }
}
