// A server unpacks a v1 archive into its store as it is. Without an `index.db` it then loads every block, and an encrypted
// store encrypts each. With an index it loads only the last block, and the others stay in plaintext until something reads
// them. No API tells whether a store is encrypted, so after every such restore Relight reads one message of each block.
// Source: nats-server server/filestore.go (`recoverFullState`, `loadEncryptionForMsgBlock`), from 2.10.0 to 2.15.

import { asRelightError } from "../../errors.ts";
import type { IndexDb } from "../../formats/filestore/index-db.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { findMessage } from "../../jetstream/capture/find-message.ts";
import { getMessage } from "../../jetstream/capture/read-by-message-get.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { mayGetMessages } from "../../jetstream/link-limit.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { countText } from "../../text/text.ts";
import type { Fault } from "../plan/fault.ts";

/** The last live sequence of each block that an archive's index lists. Empty if the archive has no index. */
export type BlockEnds = readonly number[];

/**
 * Returns undefined if reading cannot reach every block: a server never loads one whose messages are all deleted, but its
 * file still contains them. Pure.
 */
export function blockEndsOf({ blocks, live }: Pick<IndexDb, "blocks" | "live">): BlockEnds | undefined {
  if (blocks.slice(0, -1).some(({ messages }) => messages === 0)) return undefined;
  const runs = live[Symbol.iterator]();
  let run = runs.next();
  let lastLive = 0;
  return blocks.map(({ last }) => {
    for (; !run.done && run.value[0] <= last; run = runs.next()) {
      lastLive = Math.min(run.value[1], last);
      if (run.value[1] > last) break;
    }
    return lastLive;
  });
}

/** Each read makes the server load a block of up to 8 MiB. */
const concurrency = 4;

/**
 * Makes the stream's leader load each restored block. Other replicas get their messages from it one by one, and encrypt
 * them as they write. Returns a fault if a block may not have been loaded. Never throws.
 */
export async function encryptBlocks(
  api: JetStreamApi,
  info: StreamInfo,
  blockEnds: () => Promise<BlockEnds>,
): Promise<Fault | undefined> {
  const stream = info.config.name;
  try {
    const unread: number[] = [];
    // With `next_by_subj`, the server drops a block from its cache as soon as its last message is read. A message that is
    // gone by now is no concern: removing it has loaded or deleted its block.
    await inParallel((await blockEnds()).slice(0, -1), concurrency, async (seq) => {
      if (!(await findMessage(api, info, { seq, next_by_subj: ">" }))) unread.push(seq);
    });
    if (unread.length === 0) return undefined;
    // The server also finds nothing if it fails to load a block. That is ruled out only if no message is left from there
    // on, as in a queue that its workers have drained.
    const last = mayGetMessages(api, info) ? await getMessage(api, stream, { last_by_subj: ">" }) : undefined;
    const isEmpty = !last && (await api.streamInfo(stream)).state.messages === 0;
    const failed = isEmpty ? [] : unread.filter((seq) => !last || seq <= last.seq);
    if (failed.length === 0) return undefined;
    return plaintextFault(stream, `the server returned no message from ${countText(failed.length, "block")}`);
  } catch (error) {
    return plaintextFault(stream, asRelightError(error).message);
  }
}

const plaintextFault = (stream: string, cause: string): Fault => ({
  text: `restored messages of "${stream}" may be in plaintext on the server's disk. An encrypted store encrypts them only when they are read, and reading failed: ${cause}`,
  hint: `If the server uses encryption at rest, read the stream once: ${shellCommand`nats subscribe --stream ${stream} --all --headers-only --terminate-at-end`}`,
});
