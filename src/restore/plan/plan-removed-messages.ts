import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { Flag } from "../../hints/flag.ts";
import { isMqttStream } from "../../jetstream/mqtt-streams.ts";
import { countText, groupDigits, shortNameList } from "../../text/text.ts";
import type { LiveContent } from "./live-content.ts";
import type { Remark } from "./remarks.ts";
import type { Leaving } from "./restore-plan.ts";
import { shareText } from "./share-text.ts";

/** A plan names no more keys than this. */
const namedKeys = 100;

/** What a replacement takes out of the live stream. `restored`: the sequences that it puts there. Pure. */
export function planLeaving(
  { sequences, sameThrough, backedUp, keys }: LiveContent,
  restored: SequenceRanges,
): Leaving {
  const leaving = sequences.difference(restored.upTo(sameThrough));
  const counts = { messages: leaving.count, notBackedUp: leaving.difference(backedUp).count };
  if (!keys) return counts;
  const found = { live: 0, leaving: 0, notBackedUp: 0 };
  let names: string[] = [];
  for (const [key, sequence] of keys) {
    found.live++;
    if (!leaving.has(sequence)) continue;
    found.leaving++;
    if (!backedUp.has(sequence)) found.notBackedUp++;
    if (names.push(key) > 2 * namedKeys) names = names.sort().slice(0, namedKeys);
  }
  return { ...counts, keys: { ...found, names: names.sort().slice(0, namedKeys) } };
}

/** Nothing if no message leaves. `stream`: its name. Pure. */
export function leavingWarnings({ messages, notBackedUp, keys }: Leaving, stream: string): Remark[] {
  if (messages === 0) return [];
  const isMqtt = isMqttStream(stream);
  const remedy = isMqtt ? "The safety backup keeps them" : `Use ${Flag.ifExists} merge to keep them`;
  const deleted = `${countText(messages, "existing message")} (${backedUpText(notBackedUp)})`;
  if (keys && keys.leaving > 0) {
    const names = keys.leaving > 5 ? `${shortNameList(keys.names.slice(0, 5))} and others` : shortNameList(keys.names);
    const affected = shareText(keys.leaving, keys.live, stream.startsWith("OBJ_") ? "object" : "key");
    return [
      `replacing the bucket discards the current values of ${affected}: ${names} (${backedUpText(keys.notBackedUp)}). ${remedy}`,
      `replacing the bucket deletes a total of ${deleted}`,
    ];
  }
  const text = `replacing the stream deletes ${deleted}. ${remedy}`;
  // The shared summary recommends a merge, which MQTT does not allow.
  if (isMqtt) return [text];
  return [
    { code: "replaced-messages", text, detail: `${countText(messages, "message")}, ${backedUpText(notBackedUp)}` },
  ];
}

const backedUpText = (notBackedUp: number): string =>
  notBackedUp === 0 ? "all backed up" : `${groupDigits(notBackedUp)} not in the latest backup`;
