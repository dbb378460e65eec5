import { formatBackupJson } from "../../formats/directory/backup-json.ts";
import type { Manifest } from "../../formats/directory/manifest.ts";
import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { holderOf } from "../../jetstream/name-holder.ts";
import { anyOriginSubject, interimNames, leftoverText, originOf } from "../../jetstream/restore-leftovers.ts";
import type { Session } from "../../jetstream/session.ts";
import { withoutAside } from "../../jetstream/set-aside-config.ts";
import { type VersionRules, versionRules } from "../../jetstream/version-rules.ts";
import { buildManifest } from "./build-manifest.ts";
import { type StreamMovement, streamMovements } from "./stream-movement.ts";
import type { Taken } from "./take-proven-archive.ts";

export interface DescribeOptions {
  /** The stream when its backup began. */
  readonly first: StreamInfo;
  readonly taken: Taken;
  readonly started: Date;
  /** The result of {@link restoreOrigins}. */
  readonly origins: readonly string[];
  readonly consumersRequested: boolean;
  readonly tool: string;
}

export interface BackupDescription {
  readonly backupJson: string;
  readonly manifest: Manifest;
  readonly movements: readonly StreamMovement[];
  readonly notes: readonly string[];
  /** A killed restore left the stream half-made, so the backup is incomplete. */
  readonly halfMade: boolean;
}

/** Builds the two files next to the archive: `backup.json` and the manifest. */
export function describeBackup(session: Session, options: DescribeOptions): BackupDescription {
  const { first, taken, origins } = options;
  const { received, verdict, after } = taken;
  const notes = [
    ...(received.notes ?? []),
    ...verdict.notes,
    ...serverNotes(first.config, versionRules(session.api.hostVersion)),
    ...restoreNotes(first.config, origins),
  ];
  const movements = streamMovements(first, after);
  const backupJson = formatBackupJson({ config: withoutAside(received.config), state: received.state });
  const manifest = buildManifest({ ...options, ...taken, session, movements, notes, backupJson });
  const halfMade = holderOf(first).leftover?.kind === "half-made";
  return { backupJson, manifest, movements, notes, halfMade };
}

/** Names of temporary streams that killed restores left. Best effort: the backup must work without this permission. */
export function restoreOrigins(api: JetStreamApi): Promise<readonly string[]> {
  return api.streamNames({ subject: anyOriginSubject }).catch(() => []);
}

/** Notes about leftovers of a killed restore. */
function restoreNotes(config: StreamConfig, names: readonly string[]): readonly string[] {
  const itself = holderOf({ config }).leftover;
  const origins = names.flatMap((name) => {
    const isOwn = name === interimNames.origin(config.name, originOf(name)?.id ?? "");
    return isOwn ? [{ name, of: config.name, kind: "origin" } as const] : [];
  });
  return [...(itself ? [itself] : []), ...origins].map(leftoverText);
}

/** Notes about surprising effects or limits of a snapshot on this server version. */
export function serverNotes(config: StreamConfig, rules: VersionRules): readonly string[] {
  const notes: string[] = [];
  const limits = [config.max_bytes, config.max_msgs, config.max_age, config.max_msgs_per_subject];
  // -1 and 0 mean no limit.
  if (rules.limitsWaitForSnapshot && limits.some((limit) => Number(limit ?? 0) > 0)) {
    notes.push(
      "this nats-server version does not enforce stream limits until a snapshot finishes. " +
        "Allow extra storage for messages published during the backup, or upgrade to 2.10 or newer",
    );
  }
  const mirrored = config.mirror?.name;
  if (mirrored !== undefined && /^(?:KV|OBJ)_/.test(mirrored)) {
    notes.push(
      `this stream mirrors bucket ${mirrored} and uses its subjects. It contains only the entries replicated so far. ` +
        `Back up ${mirrored} as well`,
    );
  }
  return notes;
}
