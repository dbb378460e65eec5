import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { interimNames } from "../../jetstream/restore-leftovers.ts";
import type { Session } from "../../jetstream/session.ts";
import { neededSubjects } from "../swap/may-restore.ts";
import type { NeededPermissions } from "../swap/plan-permissions.ts";
import { anyReceiptSubject, stepSubject } from "./append/receipts.ts";
import { chunkPrefix, entryPrefix } from "./keys/bucket-entry.ts";
import type { PlannedBucket } from "./plan-bucket.ts";
import type { PlannedMerge } from "./planned-merge.ts";

/** What a merge needs beyond the permissions that its plan has already used. Pure. */
export function mergePermissions(session: Session, planned: PlannedMerge): NeededPermissions {
  const { prepared, work, append, reset, live } = planned;
  const { stream, config } = prepared.plan;
  const { prefix } = session.api;
  const update = `${prefix}.STREAM.UPDATE.${stream}`;
  if (reset) {
    const verbs = reset.from === null ? ["CREATE", "RESET"] : ["RESET"];
    return { publish: verbs.map((verb) => `${prefix}.CONSUMER.${verb}.${stream}.${reset.name}`) };
  }
  if (append) {
    const liftsMaxAge = config.max_age !== live?.info.config.max_age;
    const updates = liftsMaxAge ? [update] : [];
    if (append.sequences.count === 0) return { publish: updates };
    const receipts = ["CREATE", "DELETE"].map((verb) => `${prefix}.STREAM.${verb}.${interimNames.receipts(stream)}`);
    return {
      publish: [...receipts, stepSubject(stream), ...updates],
      publishToSome: live?.info.config.subjects,
      subscribe: [anyReceiptSubject(stream)],
    };
  }
  if (work !== "swap") return { publish: work === "open" ? [update] : [] };
  const swap = live ? [update, `${prefix}.STREAM.DELETE.${stream}`] : [];
  return { publish: [...neededSubjects(session, prepared), ...swap] };
}

/** What the writes into a live bucket need. Pure. */
export function bucketPermissions({ prefix }: JetStreamApi, { plan, keys }: PlannedBucket): NeededPermissions {
  const { stream, kind } = keys.plan;
  const updates = plan.changes.length > 0 ? [`${prefix}.STREAM.UPDATE.${stream}`] : [];
  const written = keys.plan.keys.filter(({ action }) => action !== "expired" && action !== "impossible");
  const entries = entryPrefix(kind, stream);
  if (kind === "objects") {
    const names = written.map(({ key }) =>
      Buffer.from(key).toString("base64").replaceAll("+", "-").replaceAll("/", "_"),
    );
    const hasChunks = written.some(({ value }) => (value?.bytes ?? 0) > 0);
    const publishToSome = hasChunks ? [`${chunkPrefix(stream)}>`] : [];
    return { publish: [...updates, ...names.map((name) => entries + name)], publishToSome };
  }
  const route = prefix === "$JS.API" ? "" : `${prefix}.`;
  return { publish: [...updates, ...written.map(({ key }) => route + entries + key)] };
}
