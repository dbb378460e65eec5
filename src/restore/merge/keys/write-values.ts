import type { Message } from "../../../formats/message-batches.ts";
import { entryOf } from "./bucket-entry.ts";
import { changedMeanwhile, failedWrite } from "./bucket-writer.ts";
import { ttlField } from "./decide-key.ts";
import { conditionalHeaders, userHeaders } from "./entry-headers.ts";
import { byOrigin, type KeysRun } from "./keys-run.ts";
import type { KeyWrite } from "./keys-situation.ts";
import { serverNow } from "./prepare-keys.ts";
import { WriteWindow } from "./write-window.ts";

/** A stream's queue accepts this much without refusing messages. */
const concurrency = 500;
const deletion = [{ name: "KV-Operation", value: "DEL" }];

/** Writes the old values of keys as new revisions, and deletes keys with a marker, which keeps their history. */
export function writeValues(run: KeysRun): Promise<void> {
  const { prepared, info, writer, settle } = run;
  const window = new WriteWindow(run, concurrency);
  const send = (write: KeyWrite, headers: Uint8Array, payload: Uint8Array): Promise<void> =>
    window.start(payload.length, async () =>
      settle(write, await writer.writeEntry(write.planned.key, headers, payload)),
    );
  const sendValue = async (write: KeyWrite, message: Message): Promise<void> => {
    const entry = entryOf("key-value", message);
    if (!entry || entry.fingerprint !== write.old?.entry.fingerprint) {
      return settle(write, failedWrite("the value to restore changed after the plan was created"));
    }
    const ttl = ttlField(entry, info, serverNow(info));
    await send(write, conditionalHeaders(write.planned.revision, ttl, userHeaders(message.headers)), message.payload);
  };
  return window.run(async () => {
    const values = prepared.writes.filter(({ old }) => old);
    for (const write of prepared.writes) {
      if (!write.old) await send(write, conditionalHeaders(write.planned.revision, deletion), new Uint8Array(0));
    }
    for (const [feed, writes] of byOrigin(run, values)) {
      const waiting = new Map(writes.map((write) => [write.old?.entry.sequence, write]));
      await feed(async (messages) => {
        for (const message of messages) {
          const write = waiting.get(message.sequence);
          if (write && waiting.delete(message.sequence)) await sendValue(write, message);
        }
      });
      // New revisions have pushed these out of the live history.
      for (const write of waiting.values()) settle(write, changedMeanwhile);
    }
  });
}
