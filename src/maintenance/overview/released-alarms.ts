import { lossKinds } from "../../repository/snapshots/loss-record.ts";
import type { Alarm, AlarmCode } from "./alarm.ts";

const lossCodes: readonly AlarmCode[] = [...lossKinds, "loss", "tail"];

const codesById: readonly (readonly [RegExp, AlarmCode])[] = [
  [/^unfinished .* blocked$/s, "blocked"],
  [/^unfinished /, "unfinished"],
  [/^failed-to-load /, "not-loaded"],
  [/^damaged-replica /, "damaged-replica"],
  [/^cluster disk /, "lost-disk"],
];

/** Release 1.2 and earlier stored an alarm's code, subject and detection time only as parts of its id. Pure. */
export function withCodeFromId<Stored extends Pick<Alarm, "id" | "code" | "subject" | "detectedAt">>(
  alarm: Stored,
): Stored {
  const { id } = alarm;
  if (alarm.code !== undefined) return alarm;
  const lossCode = lossCodes.find((code) => id.startsWith(`${code} `));
  if (lossCode) return { ...alarm, code: lossCode, detectedAt: id.slice(id.lastIndexOf(" ") + 1) };
  const [, stream] = /^cluster stream (.*)$/s.exec(id) ?? [];
  if (stream !== undefined) return { ...alarm, code: "stream-group", subject: stream };
  const [, shard] = /^no-shard (.*)$/.exec(id) ?? [];
  if (shard !== undefined) return { ...alarm, subject: shard };
  const code = codesById.find(([pattern]) => pattern.test(id))?.[1];
  return code ? { ...alarm, code } : alarm;
}
