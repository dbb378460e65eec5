import { backupJsonFile, timesSince } from "../../archive/backup-directory.ts";
import type { ArchivedConsumer } from "../../formats/archive/archive-inspector.ts";
import { archiveFacts } from "../../formats/directory/archive-facts.ts";
import { type Manifest, type ManifestConsumer, manifestVersion } from "../../formats/directory/manifest.ts";
import type { ConsumerInfo } from "../../jetstream/api-types.ts";
import { isLongLivedConsumer } from "../../jetstream/held-consumer.ts";
import type { Session } from "../../jetstream/session.ts";
import { countText, groupDigits } from "../../text/text.ts";
import { missingConsumers } from "./listed-consumers.ts";
import type { StreamMovement } from "./stream-movement.ts";
import type { Taken } from "./take-proven-archive.ts";

export interface ManifestInput extends Taken {
  readonly tool: string;
  readonly session: Session;
  readonly movements: readonly StreamMovement[];
  readonly notes: string[];
  readonly started: Date;
  readonly consumersRequested: boolean;
  /** Its text. */
  readonly backupJson: string;
}

/** Builds the manifest: what was backed up and verified. Adds notes about consumers to `notes`. */
export function buildManifest(input: ManifestInput): Manifest {
  const { before, received, session } = input;
  const { report } = received.checked;
  const consumers = input.consumers.consumers.map((info) => describeConsumer(info, report.consumers));
  for (const consumer of input.consumersRequested ? consumers : []) {
    if (consumer.archived === "absent") {
      input.notes.push(
        `consumer "${consumer.name}" is not in the archive (stored in memory or on another server). Its configuration ` +
          `and position were saved in the manifest${isLongLivedConsumer(consumer.config) ? ". Relight can restore this consumer, but the nats CLI cannot" : ""}`,
      );
    } else if (consumer.archived === "behind") {
      input.notes.push(
        `the archived state of consumer "${consumer.name}" lags behind its leader, so some messages will be redelivered after a restore`,
      );
    }
  }
  if (input.consumers.unlisted) {
    input.notes.push(
      `consumers may be missing from the backup because the cluster has no meta leader. The archive contains only the ${countText(report.consumers.length, "consumer")} on the stream leader`,
    );
  }
  input.notes.push(...missingConsumers(input.consumers));
  const info = session.api.connection.info;
  const times = timesSince(input.started);
  const leader = before.cluster?.leader;
  const archive = {
    name: received.fileName,
    bytes: received.checked.bytes,
    sha256: received.checked.sha256,
  };
  return {
    relight: manifestVersion,
    tool: input.tool,
    stream: before.config.name,
    created: before.created,
    server: {
      version: session.api.hostVersion.text,
      name: info?.server_name || undefined,
      cluster: info?.cluster || undefined,
      leader: leader || undefined,
      domain: session.apiOptions.domain || undefined,
    },
    cluster: before.cluster?.name || undefined,
    archive: { ...archive, format: report.format },
    files: [archive, backupJsonFile(input.backupJson)],
    config: received.config,
    state: received.state,
    content: archiveFacts(report),
    consumers,
    times,
    attempts: input.attempts,
    verified: { at: times.finished, checks: checksPassed(input) },
    moved: input.movements.map((movement) => movement.text),
    notes: input.notes,
  };
}

function checksPassed({ received, verdict }: ManifestInput): string[] {
  const { report } = received.checked;
  const checks = ["archive read back from disk and fully decoded", "CRC-32C of every S2 block"];
  if (report.format === "v1") {
    checks.push(`HighwayHash of ${report.records.total} records`, "checksums of stream and consumer configurations");
    if (report.index === "index.db") checks.push("all blocks listed in index.db are present");
  } else {
    checks.push("end-of-archive marker");
  }
  checks.push(...(received.checks ?? []));
  checks.push(
    `found ${countText(verdict.found, "message")} from before the backup began (expected at least ${groupDigits(verdict.required)})`,
  );
  return checks;
}

function describeConsumer(info: ConsumerInfo, archived: readonly ArchivedConsumer[]): ManifestConsumer {
  const inside = archived.find((consumer) => consumer.name === info.name);
  const floor = inside?.state?.ackFloor.stream ?? 0;
  const delivered = inside?.state?.delivered.stream ?? 0;
  // The consumer was read before the snapshot, so an archive that has the same or a later position is complete.
  const behind = floor < info.ack_floor.stream_seq || delivered < info.delivered.stream_seq;
  const accuracy = behind ? "behind" : "exact";
  return {
    name: info.name,
    config: info.config,
    delivered: { consumer_seq: info.delivered.consumer_seq, stream_seq: info.delivered.stream_seq },
    ack_floor: { consumer_seq: info.ack_floor.consumer_seq, stream_seq: info.ack_floor.stream_seq },
    num_ack_pending: info.num_ack_pending,
    num_redelivered: info.num_redelivered,
    num_pending: info.num_pending,
    archived: inside === undefined ? "absent" : accuracy,
  };
}
