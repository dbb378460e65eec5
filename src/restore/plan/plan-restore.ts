import { factsOfState } from "../../formats/directory/archive-facts.ts";
import type { ConsumerChange } from "../../formats/edit/archive-edit.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { isOwnConsumer } from "../../jetstream/capture/own-consumers.ts";
import { filterStreamConfig } from "../../jetstream/config-fields.ts";
import { holderOf } from "../../jetstream/name-holder.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import { chooseRoute, keepsPositionsAsV2, staysCompressedAsV2, v2LosesDuplicateWindow } from "./choose-route.ts";
import { withRoomForConsumers } from "./consumer-fit.ts";
import { formatConsumerNames } from "./consumer-names.ts";
import { planMemoryConsumers, planStartSequences } from "./consumer-positions.ts";
import { messageRoute } from "./plan-by-message.ts";
import { runChecks } from "./plan-checks.ts";
import { planConfig } from "./plan-config.ts";
import { planConsumers, planPushCopies } from "./plan-consumers.ts";
import { planLifetimes } from "./plan-lifetimes.ts";
import { codedRemarks, withRemarkCodes } from "./remarks.ts";
import { restoreChecks, wayBackRefusals } from "./restore-checks.ts";
import type { RestoreOptions, RestorePlan, RestoreSource, RestoreTarget } from "./restore-plan.ts";
import { isSentAsV1 } from "./sent-format.ts";
import { targetStreams } from "./target-streams.ts";

/**
 * Plans the restore of one stream, and finds every reason why it would fail or lose something. It replaces a stream
 * only if that could be put back. Pure.
 */
export function planRestore(source: RestoreSource, target: RestoreTarget, options: RestoreOptions): RestorePlan {
  const plan = planOneWay(source, target, options);
  const existing = targetStreams(target).byName.get(plan.stream);
  if (plan.action !== "replace" || existing === undefined) return plan;
  const facts = factsOfState({ ...existing.state });
  const { refusals } = planWayBack({ config: existing.config, facts, expired: 0 }, target);
  return refusals.length === 0 ? plan : { ...plan, action: "refuse", refusals };
}

/** Plans the restore of a safety backup, while its stream still exists. Pure. */
export function planWayBack(source: RestoreSource, target: RestoreTarget): RestorePlan {
  const plan = planOneWay(source, target, { ifExists: "replace" });
  return { ...plan, refusals: wayBackRefusals(plan, target) };
}

function planOneWay(source: RestoreSource, target: RestoreTarget, options: RestoreOptions): RestorePlan {
  const { facts, now = 0 } = source;
  const rules = versionRules(target.version);
  const changes: string[] = [];
  const adapted: string[] = [];
  const wanted = planConfig(source, target, options, { changes, warnings: adapted });
  const config = withRoomForConsumers(wanted, facts.consumers, target, changes);
  const stream = config.name;
  const existing = targetStreams(target).byName.get(stream);
  const exists = existing !== undefined || target.missing.includes(stream);
  // For side-by-side, the plan already has a free name. A name requested with --as may be taken.
  const ifExists = options.ifExists === "side-by-side" ? "fail" : options.ifExists;
  const outcome = exists || ifExists === "merge" ? ifExists : "create";

  const oneByOne = messageRoute(source, config, target);
  const needsV2 = keepsPositionsAsV2(source, config, target);
  const prefersV2 =
    needsV2 || staysCompressedAsV2(source, config, target, outcome === "replace" || outcome === "merge");
  const archiveRoute = prefersV2 ? "as-is" : chooseRoute(source, config, target);
  const isRewritten = oneByOne === undefined && (prefersV2 || archiveRoute === "as-v1");
  const consumers = planConsumers(facts, config, target, isRewritten);
  const restored = facts.consumers.filter(
    ({ name, config: own }) => !isOwnConsumer(own) && !consumers.leaveOut.some((left) => left.name === name),
  );
  const lift = options.liftInactiveThreshold ?? false;
  const lifetimes = planLifetimes({ ...facts, consumers: restored }, config, { lift, now, inUse: source.inUse });
  const original = (options.config ?? source.config).name;
  const besideOriginal = stream !== original && target.streams.some((info) => info.config.name === original);
  const copies = planPushCopies(besideOriginal ? restored : [], { original, copy: stream });
  changes.push(...lifetimes.changes, ...copies.changes);
  const added = restored.filter(({ name }) => source.unarchived?.includes(name));
  if (added.length > 0) {
    changes.push(
      `${formatConsumerNames(added)}: recreated from the manifest, so messages after the ack floor will be redelivered`,
    );
  }
  const edits = [...consumers.change, ...lifetimes.change, ...copies.change];
  const changesConsumers = consumers.leaveOut.length + edits.length + added.length > 0;
  // The archive of a stream in memory cannot be converted to v1.
  const mustStayV2 = prefersV2 || config.storage === "memory";
  const isV1 = !mustStayV2 && (changesConsumers || isSentAsV1({ route: archiveRoute, format: facts.format }));
  const content = (sent: boolean) => ({ ...facts, consumers: sent ? restored : [] });
  const inMemory = planMemoryConsumers(content(isV1), config, target.version, options.consumer);
  const starts = planStartSequences(content(oneByOne === undefined), config, target.version, { isSentAsV2: !isV1 });
  const change = merged([...edits, ...inMemory.change, ...starts.change]);
  const isConverted = isV1 && (changesConsumers || change.length > 0);
  const route = oneByOne ?? (isConverted ? "as-v1" : archiveRoute);

  const halfMade = existing && (holderOf(existing).leftover ?? target.halfMade?.find(({ name }) => name === stream));
  const found = runChecks(restoreChecks, {
    source,
    target,
    options,
    rules,
    config,
    route,
    dependsOnMessageIds:
      prefersV2 &&
      !needsV2 &&
      source.hasMessageIds === undefined &&
      v2LosesDuplicateWindow(source, config, target.version),
    existing,
    halfMade,
    outcome,
    now,
    consumers: [...consumers.warnings, ...inMemory.warnings, ...starts.warnings, ...lifetimes.warnings],
  });
  const { refusals } = found;
  const isSkipped = outcome === "skip" && !halfMade;
  const isRefused = outcome === "fail" || (refusals.length > 0 && !isSkipped);
  const plan: RestorePlan = {
    stream,
    action: isRefused ? "refuse" : outcome,
    config,
    format: facts.format,
    route,
    changes,
    warnings: [...adapted, ...found.warnings],
    refusals,
    settleConfig:
      (target.clustered && rules.repeatsRestoresAfterCrash) ||
      (route === "as-is" &&
        facts.inside !== undefined &&
        filterStreamConfig(facts.inside.config, target.version).dropped.length > 0),
    expected: {
      messages: facts.messages,
      atLeast: messagesAtLeast(source, config),
      firstSequence: facts.firstSequence,
      lastSequence: facts.lastSequence,
      streamLastSequence: facts.streamLastSequence,
      consumers: restored.map(({ name }) => name),
    },
    consumerEdit: {
      leaveOut: consumers.leaveOut,
      change,
      dropFields: [
        ...new Set(change.flatMap(({ fields }) => Object.keys(fields).filter((field) => fields[field] === null))),
      ],
    },
  };
  return withRemarkCodes(plan, [...codedRemarks(found), ...codedRemarks(lifetimes)]);
}

/** Merges the changes to each consumer into one. */
function merged(changes: readonly ConsumerChange[]): ConsumerChange[] {
  const byName = new Map<string, ConsumerChange>();
  for (const change of changes) {
    const earlier = byName.get(change.name);
    byName.set(change.name, { ...earlier, ...change, fields: { ...earlier?.fields, ...change.fields } });
  }
  return [...byName.values()];
}

/** How many messages the restored stream must have at least. Pure. */
function messagesAtLeast(source: RestoreSource, config: StreamConfig): number {
  const { facts } = source;
  let count = facts.messages - source.expired - facts.ttlMessages;
  if (config.retention === "workqueue" || config.retention === "interest") {
    count -= source.acknowledged ?? facts.acknowledged;
  }
  if ((config.max_msgs ?? -1) > 0) count = Math.min(count, config.max_msgs as number);
  // With tighter limits than in the backup, the number of removed messages cannot be known in advance.
  const tighter = (field: "max_bytes" | "max_msgs_per_subject"): boolean => {
    const now = config[field] ?? -1;
    const then = source.config[field] ?? -1;
    return now > 0 && (then <= 0 || now < then);
  };
  if (tighter("max_bytes") || tighter("max_msgs_per_subject")) count = 0;
  // A snapshot may have more messages than the limits allow; a restore removes them at once.
  if (facts.format === "v1" && !facts.indexMatches) {
    const maxBytes = config.max_bytes ?? -1;
    const overBytes = maxBytes > 0 && (facts.bytes === undefined || facts.bytes > maxBytes);
    if (overBytes || (config.max_msgs_per_subject ?? -1) > 0) count = 0;
  }
  return Math.max(0, count);
}
