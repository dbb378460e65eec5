import type { StoredStream } from "../../archive/read-backup.ts";
import type { ArchiveFacts } from "../../formats/directory/archive-facts.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import type { RestorePlan } from "./restore-plan.ts";

/** A planned restore, before the archive is verified: it holds if the archive is what its manifest says. */
export interface ForeseenRestore {
  readonly stored: StoredStream;
  readonly config: StreamConfig;
  readonly facts: ArchiveFacts;
  readonly plan: RestorePlan;
}
