import { type BucketKind, bucketKind } from "../../../archive/read/bucket-content.ts";
import { Flag } from "../../../hints/flag.ts";
import type { StreamInfo } from "../../../jetstream/api-types.ts";
import { limitOf } from "../../../jetstream/limit-of.ts";
import { formatBytes, shortNameList } from "../../../text/text.ts";
import { entryWord } from "../../plan/keys-plan.ts";
import type { Refusal } from "../../plan/restore-plan.ts";
import type { BucketContents } from "./bucket-contents.ts";
import type { BucketEntry } from "./bucket-entry.ts";
import type { KeySelection } from "./key-selection.ts";

export interface CheckedWrites {
  readonly kind: BucketKind;
  readonly info: StreamInfo;
  readonly backups: readonly BucketContents[];
  /** Every name must have been tested against it, so that it knows its unmatched patterns. */
  readonly selection: KeySelection;
  /** The old entry of each write; undefined for a deletion. */
  readonly writes: readonly (BucketEntry | undefined)[];
}

const underAnotherName = `Restore the backup under a different name (restore command, ${Flag.as}), then copy the entries you need.`;

/** Why nothing may be written. Pure. */
export function keysRefusals(checked: CheckedWrites): readonly Refusal[] {
  const { kind, info, backups, selection, writes } = checked;
  const { name, mirror, sealed, no_ack, subject_transform } = info.config;
  const refuse = (code: string, text: string, hint: string): Refusal[] => [{ code, text, hint }];
  if (backups.some(({ origin }) => bucketKind(origin.config) !== kind)) {
    return refuse(
      "other-kind",
      `"${name}" is ${kind === "objects" ? "an object store" : "a KV bucket"}, but its backup is a different type of stream`,
      underAnotherName,
    );
  }
  const unmatched = selection.refusal(name);
  if (unmatched) return [unmatched];
  if (writes.length === 0) return [];
  if (mirror) {
    const hint = `Run relight undo on the origin stream "${mirror.name}". The mirror will replicate the result.`;
    return refuse("mirror", `cannot write to "${name}" because it is a mirror of "${mirror.name}"`, hint);
  }
  if (sealed) return refuse("sealed", `cannot write to "${name}" because it is sealed`, underAnotherName);
  if (no_ack || subject_transform) {
    const setting = no_ack ? "no_ack" : "subject_transform";
    const text = `"${name}" has ${setting} set, which prevents revision-checked writes`;
    return refuse("unwritable", text, `Remove ${setting} from the stream, then retry.`);
  }
  return roomRefusals(checked);
}

/** A bucket that discards old entries would drop live ones for the writes. Pure. */
export function roomRefusals(checked: Pick<CheckedWrites, "kind" | "info" | "writes">): readonly Refusal[] {
  const { name, discard } = checked.info.config;
  const limit = discard === "new" || checked.writes.length === 0 ? undefined : exceededLimit(checked);
  if (!limit) return [];
  const text = `the restore may exceed ${limit}, which would make "${name}" discard its oldest ${entryWord(checked.kind)}s`;
  return [
    { code: "no-room", text, hint: `Raise the limit, or select fewer ${entryWord(checked.kind)}s with ${Flag.key}.` },
  ];
}

/** Each of these files builds on the one before it, and Litestream does not look for a gap. */
const litestreamFile = /(?:^|\/)ltx\/\d+\/[\da-f]+-[\da-f]+\.ltx$/;
const litestreamWarning =
  "Litestream cannot restore past a file that was not backed up. After this restore, stop Litestream and force a full snapshot: litestream replicate -once -force-snapshot";

/** What a person should know before the writes. Pure. */
export function keysWarnings(checked: CheckedWrites): readonly string[] {
  const { kind, info, writes } = checked;
  const { config } = info;
  const values = writes.filter((entry) => entry !== undefined);
  const limit = config.discard === "new" && exceededLimit(checked);
  const sources = shortNameList((config.sources ?? []).map(({ name }) => name));
  return [
    limit && `the restore may exceed ${limit}; the server will reject writes over the limit`,
    values.length > 0 &&
      config.max_age &&
      `max_age will count from the time of the restore for each restored ${entryWord(kind)}`,
    !config.allow_msg_ttl &&
      values.some(({ ttl }) => ttl !== undefined) &&
      "some keys will be restored without their TTL because the bucket no longer allows per-key TTLs",
    kind === "objects" && values.some(({ name }) => litestreamFile.test(name)) && litestreamWarning,
    writes.length > 0 && sources && `the bucket's source streams are not changed: ${sources}`,
  ].filter((text) => typeof text === "string" && text !== "") as readonly string[];
}

/** What a store counts for a message besides its name and value, at most: its frame, its subject and our headers. */
const overheadBytes = 160;

/** The limit that the writes could exceed. It is conservative: space that replaced values free is not counted. */
function exceededLimit({
  info: { config, state },
  writes,
}: Pick<CheckedWrites, "info" | "writes">): string | undefined {
  let { bytes, messages } = state;
  for (const entry of writes) {
    const count = 1 + (entry?.object?.chunks ?? 0);
    messages += count;
    bytes += count * overheadBytes + (entry ? entry.tail.length + entry.messageBytes : 0) + (entry?.object?.size ?? 0);
  }
  if (bytes > limitOf(config.max_bytes)) return `max_bytes (${formatBytes(limitOf(config.max_bytes))})`;
  return messages > limitOf(config.max_msgs) ? `max_msgs (${config.max_msgs})` : undefined;
}
