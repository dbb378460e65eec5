import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { Flag } from "../../hints/flag.ts";
import { isMqttStream } from "../../jetstream/mqtt-streams.ts";
import { countText, groupDigits, shortNameList } from "../../text/text.ts";
import type { LiveContent } from "./live-content.ts";
import type { Leaving } from "./restore-plan.ts";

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
export function leavingWarnings({ messages, notBackedUp, keys }: Leaving, stream: string): string[] {
  if (messages === 0) return [];
  const remedy = isMqttStream(stream) ? "the safety backup keeps them" : `${Flag.ifExists} merge keeps them`;
  const backups = (count: number): string =>
    `${count === 0 ? "a backup has them all" : `the newest backup lacks ${groupDigits(count)} of them`}; ${remedy}`;
  const leave = `${countText(messages, "live message")} ${messages === 1 ? "leaves" : "leave"} the stream`;
  if (!keys || keys.leaving === 0) return [`${leave}, and ${backups(notBackedUp)}`];
  const names = keys.leaving > 5 ? `${shortNameList(keys.names.slice(0, 5))} and others` : shortNameList(keys.names);
  const of = countText(keys.live, stream.startsWith("OBJ_") ? "live object" : "live key");
  return [
    `the current values of ${groupDigits(keys.leaving)} of ${of} leave the bucket (${names}), and ${backups(keys.notBackedUp)}`,
    `${leave} in all, and ${backups(notBackedUp).split(";")[0]}`,
  ];
}
