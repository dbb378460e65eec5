import { nuid } from "@nats-io/nats-core";
import { isRelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { ApiErrorCode } from "../../jetstream/api-error-codes.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { mayBeClustered } from "../../jetstream/clustering.ts";
import { holderOf, isUnfilled } from "../../jetstream/name-holder.ts";
import { interimNames } from "../../jetstream/restore-leftovers.ts";
import type { Session } from "../../jetstream/session.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { formatBytes } from "../../text/text.ts";
import { bytesBeyondMaxBytes } from "../plan/choose-route.ts";
import { configToSend, lateConsumers } from "../plan/interest-last.ts";
import { describeTargetServer } from "../plan/observe-target.ts";
import { gapBytes } from "../plan/plan-by-message.ts";
import { planWayBack } from "../plan/plan-restore.ts";
import { firstMaxBytes, type PreparedRestore, prepareRestore, refusal } from "../plan/prepare-restore.ts";
import { readContent } from "../plan/read-content.ts";
import { noWayBack } from "../plan/restore-checks.ts";
import type { Refusal } from "../plan/restore-plan.ts";
import { originNames } from "../plan/schedule.ts";
import { interimConfig } from "../send/publish/interim-config.ts";
import { probeSubjects } from "./plan-permissions.ts";

/**
 * Asks the server itself, before the existing stream is deleted, about the user's permissions and the server's own
 * limits. No request changes anything. Returns the existing stream.
 *
 * Throws PERMISSION_DENIED, RESTORE_REFUSED, and what the API throws.
 */
export async function requireRestorable(session: Session, prepared: PreparedRestore): Promise<StreamInfo> {
  await requirePermissions(session, neededSubjects(session, prepared));
  const existing = await session.api.streamInfo(prepared.plan.stream);
  const reason = await askServer(session, prepared, existing);
  if (reason) throw refusal({ ...prepared, plan: { ...prepared.plan, refusals: [reason] } });
  return existing;
}

/** The same for the safety backup, which also gets all checks of a plan. `forth`: has passed {@link requireRestorable}. */
export async function requireWayBack(session: Session, source: BackupSource, forth?: PreparedRestore): Promise<void> {
  const { api } = session;
  const backup = await source.describe();
  const { config, facts: content } = backup;
  if (isUnfilled(holderOf({ config }))) return;
  const [account, existing] = await Promise.all([api.accountInfo(), api.streamInfo(config.name)]);
  const version = api.hostVersionIn(existing.cluster?.name);
  const target = { ...describeTargetServer(api), version, account, streams: [existing], missing: [] };
  const facts = content.format === "v1" ? content : { ...content, decodedBytes: existing.state.bytes };
  const plan = planWayBack({ config, facts, expired: 0 }, target);
  const described = prepareRestore(source, backup, target, { ifExists: "replace" });
  const back = { ...described, facts, plan, firstMaxBytes: firstMaxBytes(plan, facts, target, true) };
  if (plan.refusals.length > 0) throw refusal(back);
  const allowed = forth ? neededSubjects(session, forth) : [];
  await requirePermissions(
    session,
    neededSubjects(session, back).filter((subject) => !allowed.includes(subject)),
  );
  const unpublishable = plan.route === "by-message" ? (await readContent(back, {})).unpublishable : undefined;
  const reason = unpublishable ?? (await askServer(session, back, existing));
  if (!reason) return;
  const hint = reason.code === "server-limits" ? "Raise the limit, or lower the stream's max_bytes." : undefined;
  throw refusal({ ...back, plan: { ...plan, refusals: [noWayBack(reason.text, hint)] } });
}

async function requirePermissions({ api }: Session, subjects: readonly string[]): Promise<void> {
  const denial = await probeSubjects(api, subjects);
  if (denial) throw denial;
}

/**
 * Requests the restore while the stream exists. A server checks the configuration and the limits first, and then
 * refuses because of the name. Source: nats-server server/jetstream_api.go (`jsStreamRestoreRequest`).
 */
async function askServer(
  { api }: Session,
  { plan, facts, target }: PreparedRestore,
  existing: StreamInfo,
): Promise<Refusal | undefined> {
  const { config } = plan;
  // A single server still counts the reservation of the existing stream.
  const isCounted = !mayBeClustered(api) && existing.config.storage === (config.storage ?? "file");
  const freed = isCounted ? Math.max(0, existing.config.max_bytes ?? 0) : 0;
  const needed = Math.max(0, config.max_bytes ?? 0) + bytesBeyondMaxBytes(plan, facts, target);
  const asked = { config: { ...config, max_bytes: needed > freed ? needed - freed : -1 }, state: {} };
  try {
    await api.request(`STREAM.RESTORE.${plan.stream}`, asked);
  } catch (error) {
    if (!isRelightError(error, "API_ERROR")) throw error;
    const { errCode } = error.context;
    const isFull = errCode === ApiErrorCode.storageExceeded || errCode === ApiErrorCode.memoryExceeded;
    if (isFull && needed > freed) {
      return {
        code: "server-limits",
        text: `not enough storage on the server or in the account: max_bytes plus the archive require ${formatBytes(needed)}`,
        hint: `Raise the limit, or pass ${Flag.streamConfig} with a smaller max_bytes.`,
      };
    }
    // The origins of a copy may be replaced too before it is restored.
    const isInvalid = errCode === ApiErrorCode.invalidStreamConfig && originNames(config).length === 0;
    // A server that is newer than Relight gets the settings of a still newer one, and may not know them.
    if (isInvalid || errCode === ApiErrorCode.invalidJson) {
      const text = `the server rejected the stream configuration: ${error.message}`;
      return { code: "config", text, hint: `Pass ${Flag.streamConfig} with a corrected configuration.` };
    }
  }
  return undefined;
}

/**
 * The subjects that a restore publishes to, beyond those of a backup. No stream listens on any of them, so the subjects
 * of the messages themselves are not included for 2.9.
 */
export function neededSubjects(session: Session, prepared: PreparedRestore): readonly string[] {
  const { prefix, hostVersion } = session.api;
  const { plan, facts } = prepared;
  const { stream, route, config } = plan;
  const transfer = (name: string): string[] => [
    `${prefix}.STREAM.RESTORE.${name}`,
    `$JS.SNAPSHOT.RESTORE.${name}.permission`,
  ];
  const consumer = (name: string): string => `${prefix}.CONSUMER.CREATE.${stream}.${name}`;
  const update = `${prefix}.STREAM.UPDATE.${stream}`;
  if (route === "as-is" || route === "as-v1") {
    const updates = plan.settleConfig || configToSend(session, prepared) !== config;
    return [
      ...transfer(stream),
      ...(updates ? [update] : []),
      ...lateConsumers(prepared).map(({ name }) => consumer(name)),
    ];
  }
  const id = nuid.next();
  const origin = interimNames.origin(stream, id);
  const interim = interimConfig(config, hostVersion, id);
  const hasGaps = gapBytes(route, facts) > 0;
  const purge = `${prefix}.STREAM.PURGE.${stream}`;
  const common = [`${prefix}.STREAM.CREATE.${stream}`, update, ...plan.expected.consumers.map(consumer)];
  const compaction = (config.num_replicas ?? 1) > 1 ? [purge, `${prefix}.STREAM.LEADER.STEPDOWN.${stream}`] : [];
  if (route === "through-mirror") {
    const gaps = hasGaps ? [purge, interim.gapStored, ...compaction] : [];
    return [...common, ...transfer(origin), `${prefix}.STREAM.DELETE.${origin}`, ...gaps];
  }
  const startsLater = (facts.messages > 0 ? facts.firstSequence : facts.streamLastSequence + 1) > 1;
  const publishes = hasGaps || (facts.messages > 0 && interim.gapTo !== interim.gapStored);
  return [
    ...common,
    ...(hasGaps || startsLater ? [purge] : []),
    ...(publishes ? [interim.gapTo] : []),
    ...(facts.messages > 0 ? compaction : []),
  ];
}
