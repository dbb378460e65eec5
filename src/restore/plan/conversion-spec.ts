import type { ConversionSpec } from "../../archive/convert/convert-protocol.ts";
import { knownMessages } from "../../archive/limited-report.ts";
import { unarchivedConsumers } from "../../archive/unarchived-consumers.ts";
import type { EditSpec } from "../../formats/edit/run-edit.ts";
import type { Session } from "../../jetstream/session.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import type { ForeseenRestore } from "./foreseen-restore.ts";
import type { RestorePlan } from "./restore-plan.ts";

export interface ConvertOptions {
  /**
   * The server is on this machine. Then sending is faster than compressing: a million small messages take 2.4 s less
   * CPU time.
   */
  readonly local: boolean;
  /** Streams that are restored together with this one, with the last sequence that each has in its backup. */
  readonly restored?: ReadonlyMap<string, number> | undefined;
}

/** The changes to consumers in a plan, as an edit of the archive. */
export const consumerSpec = ({ consumerEdit }: Pick<RestorePlan, "consumerEdit">): EditSpec => ({
  leaveOutConsumers: consumerEdit.leaveOut,
  changeConsumers: consumerEdit.change,
});

/** How to convert the archive while it is sent; undefined if it is sent unchanged. */
export function conversionSpec(
  { api }: Session,
  { plan, stored, facts }: ForeseenRestore,
  { local, restored }: ConvertOptions,
): ConversionSpec | undefined {
  if (plan.route !== "as-v1") return undefined;
  const { readsDeletes, remembersOrigins } = versionRules(api.serverVersion);
  const origins = (plan.config.sources ?? []).flatMap(({ name, external }) => {
    const lastSequence = external ? undefined : restored?.get(name);
    return lastSequence === undefined ? [] : [[name, lastSequence] as const];
  });
  return {
    path: stored.archive,
    known: knownMessages(stored),
    spec: { ...consumerSpec(plan), addConsumers: unarchivedConsumers(stored.manifest) },
    config: plan.config,
    created: facts.inside?.created ?? stored.manifest?.created ?? stored.created ?? new Date().toISOString(),
    lastSequence: facts.streamLastSequence,
    compress: local ? false : "as-needed",
    emptyAsIn29: !readsDeletes,
    index: readsDeletes,
    restoredOrigins: remembersOrigins && origins.length > 0 ? Object.fromEntries(origins) : undefined,
  };
}
