import { type BucketKind, bucketKind } from "../../archive/read/bucket-content.ts";
import { RelightError } from "../../errors.ts";
import { parseRfc3339 } from "../../formats/rfc3339.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { maxPayloadOf } from "../../jetstream/link-limit.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import type { BucketContents } from "./bucket-contents.ts";
import { KeySelection } from "./key-selection.ts";
import type { KeysRefusal } from "./keys-plan.ts";
import { nanosecondsOf, type PlannedKeys, planKeys } from "./plan-keys.ts";
import { type BucketBackup, readBackupContents, readLiveContents } from "./read-contents.ts";

export interface KeysOptions {
  /** Oldest first. For a moment: the last backup before it, and the first one after it. */
  readonly backups: readonly BucketBackup[];
  /** The moment to go back to. Default: only what the bucket has no entry for comes back. */
  readonly to?: Date | undefined;
  /** Patterns; see {@link KeySelection}. Default: all keys. */
  readonly keys?: readonly string[] | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** A plan, with what its execution reads from. */
export interface PreparedKeys extends PlannedKeys {
  readonly info: StreamInfo;
  readonly live: BucketContents;
  readonly sources: ReadonlyMap<BucketContents, BackupSource>;
}

/**
 * Reads the backups and the live bucket, and plans the writes. It changes nothing. Throws USAGE if the stream is no
 * bucket, and what reading the backups and the stream throws.
 */
export async function prepareKeys(api: JetStreamApi, stream: string, options: KeysOptions): Promise<PreparedKeys> {
  const { to, signal } = options;
  const kind = kindOf(await api.streamInfo(stream));
  const selection = new KeySelection(kind, options.keys);
  const reading = { kind, moment: to && nanosecondsOf(to), signal };
  const sources = new Map<BucketContents, BackupSource>();
  for (const backup of options.backups) sources.set(await readBackupContents(backup, reading), backup.source);
  // The bucket comes last, so that its revisions are as new as they can be.
  const info = await api.streamInfo(stream);
  const live = await readLiveContents(api, info, reading);
  const situation = { kind, info, live, backups: [...sources.keys()], to, selection };
  const { plan, writes } = planKeys({ ...situation, now: serverNow(info), maxPayload: maxPayloadOf(api) });
  const misdirected = kind === "objects" && writes.length > 0 ? await namesakeRefusals(api, info) : [];
  return { plan: { ...plan, refusals: [...plan.refusals, ...misdirected] }, writes, info, live, sources };
}

/** Nanoseconds since 1970. Servers before 2.10 do not tell their time. */
export const serverNow = ({ ts }: StreamInfo): bigint => parseRfc3339(ts ?? "") ?? nanosecondsOf(new Date());

function kindOf({ config }: StreamInfo): BucketKind {
  const kind = bucketKind(config);
  if (kind) return kind;
  throw new RelightError("USAGE", `"${config.name}" is no bucket with keys or objects`, {
    hint: "Leave out --key.",
  });
}

/** The subjects of an object store name no domain, so a store of the same name in ours would get the writes too. */
async function namesakeRefusals(api: JetStreamApi, { config, created }: StreamInfo): Promise<readonly KeysRefusal[]> {
  const ours = new JetStreamApi(api.connection, { timeoutMs: api.timeoutMs });
  if (ours.prefix === api.prefix) return [];
  // This server may have no JetStream, or none for this user.
  const namesake = await ours.findStream(config.name).catch(() => undefined);
  if (!namesake || namesake.created === created) return [];
  return [
    {
      code: "unwritable",
      text: `another "${config.name}" would get the writes too: the subjects of an object store name no domain`,
      hint: "Connect to a server that reaches only the object store that you mean.",
    },
  ];
}
