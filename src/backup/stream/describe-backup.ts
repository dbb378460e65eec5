import { createHash } from "node:crypto";
import { formatBackupJson } from "../../formats/directory/backup-json.ts";
import type { Manifest } from "../../formats/directory/manifest.ts";
import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import {
  anyOriginSubject,
  interimNames,
  leftoverText,
  originOf,
  restoreLeftover,
} from "../../jetstream/restore-leftovers.ts";
import type { Session } from "../../jetstream/session.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import { buildManifest } from "./build-manifest.ts";
import { serverNotes } from "./server-notes.ts";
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
  const { first, taken, started, origins } = options;
  const { received, verdict, after, attempts, consumers } = taken;
  const notes = [
    ...(received.notes ?? []),
    ...verdict.notes,
    ...serverNotes(first.config, versionRules(session.api.serverVersion)),
    ...restoreNotes(first.config, origins),
  ];
  const movements = streamMovements(first, after);
  const backupJson = formatBackupJson({ config: received.config, state: received.state });
  const manifest = buildManifest({
    tool: options.tool,
    session,
    before: taken.before,
    after,
    received,
    verdict,
    movements,
    notes,
    attempts,
    started,
    finished: new Date(),
    consumers,
    consumersRequested: options.consumersRequested,
    backupJson: {
      bytes: Buffer.byteLength(backupJson),
      sha256: createHash("sha256").update(backupJson).digest("hex"),
    },
  });
  const halfMade = restoreLeftover(first.config)?.kind === "half-made";
  return { backupJson, manifest, movements, notes, halfMade };
}

/** Names of temporary streams that killed restores left. Best effort: the backup must work without this permission. */
export function restoreOrigins(api: JetStreamApi): Promise<readonly string[]> {
  return api.streamNames({ subject: anyOriginSubject }).catch(() => []);
}

/** Notes about leftovers of a killed restore. */
function restoreNotes(config: StreamConfig, names: readonly string[]): readonly string[] {
  const itself = restoreLeftover(config);
  const origins = names.flatMap((name) => {
    const isOwn = name === interimNames.origin(config.name, originOf(name)?.id ?? "");
    return isOwn ? [{ name, of: config.name, kind: "origin" } as const] : [];
  });
  return [...(itself ? [itself] : []), ...origins].map(leftoverText);
}
