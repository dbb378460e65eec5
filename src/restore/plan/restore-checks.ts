import { Flag } from "../../hints/flag.ts";
import { offlineStreamHint } from "../../hints/offline-stream-hint.ts";
import { undoHint } from "../../hints/undo-hint.ts";
import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import { isOwnConsumer } from "../../jetstream/capture/own-consumers.ts";
import { filterStreamConfig } from "../../jetstream/config-fields.ts";
import { holderOf, isUnfilled, leftoversOf } from "../../jetstream/name-holder.ts";
import { leftoverText, type RestoreLeftover } from "../../jetstream/restore-leftovers.ts";
import { type VersionRules, versionRules } from "../../jetstream/version-rules.ts";
import { countText, timeText } from "../../text/text.ts";
import { limitRefusals } from "./account-limits.ts";
import { bytesBeyondMaxBytes, duplicatesUntil, sequencesRestart } from "./choose-route.ts";
import { configRefusals, sourceRefusals } from "./config-refusals.ts";
import { ConsumerFit } from "./consumer-fit.ts";
import { checkPlacement } from "./find-placement.ts";
import { oversizedWarnings } from "./oversized-messages.ts";
import { gapBytes, messageRefusals, messageWarnings } from "./plan-by-message.ts";
import { checkAges, checkCopying, checkTtl, type Findings, type PlanChecks } from "./plan-checks.ts";
import { copiedAgainWarnings } from "./receiving-streams.ts";
import { codedRemarks } from "./remarks.ts";
import type { Refusal, RestoreOptions, RestorePlan, RestoreSource, RestoreTarget } from "./restore-plan.ts";
import { compressionWarnings } from "./store-compression.ts";
import { leftoverOf, targetStreams } from "./target-streams.ts";

/** What the checks of a restore look at. */
export interface RestoreCase {
  readonly source: RestoreSource;
  readonly target: RestoreTarget;
  readonly options: RestoreOptions;
  readonly rules: VersionRules;
  /** As it would be restored. */
  readonly config: StreamConfig;
  readonly route: RestorePlan["route"];
  /** The route will change to v1 if the verification finds a `Nats-Msg-Id`. */
  readonly dependsOnMessageIds: boolean;
  /** The stream that has the name now. */
  readonly existing: StreamInfo | undefined;
  /** What a killed restore left of it. */
  readonly halfMade: RestoreLeftover | undefined;
  /** What would become of the stream that has the name; "create" if there is none. */
  readonly outcome: "create" | "fail" | "skip" | "replace" | "merge";
  /** Warnings about consumers. */
  readonly consumers: readonly string[];
  /** Ms since 1970. */
  readonly now: number;
}

type RefusalCheck = PlanChecks<RestoreCase>["refusals"][number];
type WarningCheck = PlanChecks<RestoreCase>["warnings"][number];

/** Streams in memory that are not restored from an archive. */
const oneByOne = ({ route }: RestoreCase): "by-message" | "through-mirror" | undefined =>
  route === "by-message" || route === "through-mirror" ? route : undefined;

const checkName: RefusalCheck = ({ config, outcome, halfMade, options, existing }) => {
  const { name } = config;
  if (outcome === "skip" && halfMade) {
    return [
      {
        code: "half-made",
        text: leftoverText(halfMade),
        hint: `Make sure that no other restore is running, then pass ${Flag.ifExists} replace.`,
      },
    ];
  }
  if (outcome === "replace" && options.ifExists === "replace" && existing === undefined) {
    const text = `cannot create a safety backup: stream "${name}" exists but did not respond`;
    return [{ code: "offline", text, hint: offlineStreamHint }];
  }
  if (outcome !== "fail") return [];
  const text = `Stream "${name}" already exists`;
  if (existing === undefined) return [{ code: "exists", text: `${text} but did not respond`, hint: offlineStreamHint }];
  return halfMade
    ? [
        {
          code: "exists",
          text: `${text} but is incomplete: an earlier restore was interrupted or is still running`,
          hint: `If no other restore is running, pass ${Flag.ifExists} replace to replace the incomplete stream after a safety backup.`,
        },
      ]
    : [
        {
          code: "exists",
          text,
          hint: `${undoHint} Otherwise, pass ${Flag.ifExists} merge to restore the missing messages, or ${Flag.ifExists} skip to skip the stream. Pass ${Flag.ifExists} replace to replace it after a safety backup, or ${Flag.ifExists} side-by-side to restore under another name.`,
        },
      ];
};

const checkMemory: RefusalCheck = (one) => {
  const { source, target, config, rules } = one;
  const unpublishable = one.route === "by-message" && source.unpublishable ? [source.unpublishable] : [];
  if (oneByOne(one)) return [...messageRefusals(source.facts, config, target), ...unpublishable];
  if (config.storage !== "memory" || (source.facts.format === "v2" && rules.memorySnapshots)) return [];
  return [
    {
      code: "memory-storage",
      text: "this archive cannot be restored to memory storage: the server would create an empty stream and report success",
      hint: `Restore to file storage: pass ${Flag.storage} file.`,
    },
  ];
};

/** A restored mirror catches up with its origin, and the first gap that it meets would crash the older replicas. */
const checkMirrorReplicas: RefusalCheck = ({ config, rules, target, outcome }) => {
  const isReplicatedMirror = Boolean(config.mirror) && (config.num_replicas ?? 1) > 1;
  if (!isReplicatedMirror || outcome === "skip" || !rules.logsGapRanges || rules.appliesGapRanges) return [];
  return [
    {
      code: "mixed-versions",
      text: `a replicated mirror can crash nats-server ${target.version.text} in a cluster that also has 2.15`,
      hint: `Upgrade every server to 2.14 or newer, or restore it as a new stream with ${Flag.replicas} 1.`,
    },
  ];
};

const checkSequences: RefusalCheck = (one) => {
  const restart = oneByOne(one) ? undefined : sequencesRestart(one.source.facts, one.target);
  return restart ? [restart] : [];
};

const checkConfig: RefusalCheck = ({ config, target }) =>
  configRefusals(config, target, {
    config: `Pass ${Flag.streamConfig} with a corrected stream configuration.`,
    subjects: `Change the subjects of the existing stream. With the restore command, you can also pass ${Flag.streamConfig} with different subjects, or restore under another name with ${Flag.ifExists} side-by-side or ${Flag.as} NAME.`,
  });

const checkUnanswered: WarningCheck = ({ target }) =>
  target.missing.length === 0
    ? []
    : [`cannot check for overlapping subjects in streams that did not respond: ${target.missing.join(", ")}`];

/** The user has asked for a work queue, but not for the loss of consumers that it cannot have. */
const checkNewQueue: RefusalCheck = ({ source, config, target }) => {
  if (config.retention !== "workqueue" || source.config.retention === "workqueue") return [];
  const consumers = source.facts.consumers.filter((one) => !isOwnConsumer(one.config));
  const fit = new ConsumerFit(config, target, consumers.length);
  for (const { name, config: own } of consumers) {
    const reason = fit.reasonAgainst(name, own);
    if (reason === undefined) continue;
    const hint =
      "Keep the backup's retention policy, or restore a copy created with relight archive edit --no-consumers.";
    return [{ code: "config", text: `consumer "${name}" cannot be restored: ${reason}`, hint }];
  }
  return [];
};

/**
 * A work queue removes a job when it is acknowledged. A single server keeps those that were acknowledged under another
 * retention, while a stream with three replicas drops them (seen on 2.10, 2.12 and 2.15).
 */
const checkFinishedJobs: WarningCheck = ({ source, config, target }) => {
  const finished = source.acknowledged ?? source.facts.acknowledged;
  if (config.retention !== "workqueue" || source.config.retention === "workqueue" || finished === 0) return [];
  const jobs = `${source.acknowledged === undefined ? "up to " : ""}${countText(finished, "completed job")}`;
  return [
    `the work queue ${target.clustered ? "may retain" : "will retain"} ${jobs}, which a recreated consumer would receive again. ` +
      `To omit the oldest messages, run the restore command with ${Flag.firstSeq}`,
  ];
};

/** The plan of a merge says this of each consumer. */
const checkLaterJobs: WarningCheck = ({ source, config, outcome }) => {
  const open = source.facts.messages - (source.acknowledged ?? 0);
  if (config.retention !== "workqueue" || outcome === "merge" || open <= 0) return [];
  const detail = `up to ${countText(open, "job")}`;
  const text = `the work queue will deliver ${detail}. Jobs that were completed after the backup will be delivered again`;
  return [{ code: "work-queue", text, detail }];
};

/** A merge leaves a gap in the revisions instead, and a replacement has its own warning. */
const checkReusedRevisions: WarningCheck = ({ source, config, outcome }) => {
  const recreatesBucket = outcome === "create" && config.name === source.config.name && config.name.startsWith("KV_");
  if (!recreatesBucket || config.mirror) return [];
  return [
    `revision numbers issued after the backup will be reused. Restart the bucket's clients, or restore with ${Flag.ifExists} merge to skip those numbers`,
  ];
};

const checkLimits: RefusalCheck = (one) => {
  const { config, source, target, outcome, existing, route } = one;
  const { facts } = source;
  const way = oneByOne(one);
  const size = { ...facts, decodedBytes: facts.decodedBytes + (way ? gapBytes(way, facts) : 0) };
  const replaced = outcome === "replace" || outcome === "merge" ? existing : leftoverOf(target, config);
  return limitRefusals(config, size, target.account, replaced, bytesBeyondMaxBytes({ config, route }, facts, target));
};

const checkDuplicates: WarningCheck = ({ source, config, route, rules, now, dependsOnMessageIds }) => {
  const { facts } = source;
  const isWindowRestored = route === "by-message" || rules.restoresDuplicateWindow || dependsOnMessageIds;
  if (isWindowRestored || source.hasMessageIds === false) return [];
  const until = duplicatesUntil(facts, config, now);
  const inMemory = config.storage === "memory";
  if (until === undefined || !(inMemory || (route === "as-is" && facts.format === "v2"))) return [];
  const detail = `before ${timeText(new Date(until).toISOString())}`;
  const remedy = `${Flag.storage} file`;
  const text =
    "Nats-Msg-Id tracking (duplicate_window) is not restored. " +
    `If a backed-up message is published again ${detail}, it will be stored twice` +
    (inMemory ? `. Pass ${remedy} to prevent this` : "");
  return [{ code: "duplicate-window", text, detail: inMemory ? `${detail}, unless you pass ${remedy}` : detail }];
};

const keepLeader =
  "avoid leader changes until the stream has copied a new message from each source. A new leader would not know where to resume copying";

const checkSources: WarningCheck = ({ config, target, route, rules, options }) => {
  if ((config.sources?.length ?? 0) === 0 || !rules.remembersOrigins) return [];
  if (options.withOrigins && config.storage === "memory") return [];
  if (options.withOrigins && route !== "as-is") return Number(config.num_replicas ?? 1) > 1 ? [keepLeader] : [];
  if (route === "as-is") {
    return [
      config.storage === "memory"
        ? "source positions are not restored for a memory stream. If a source was recreated, as it is by most " +
          `restores, the stream will re-copy all its messages. To avoid duplicates, pass ${Flag.storage} file, or ` +
          `${Flag.streamConfig} without sources`
        : "source positions are not restored for a stream with very large sequence gaps. If a source was recreated, " +
          `the stream will re-copy all its messages. To avoid duplicates, pass ${Flag.streamConfig} without sources`,
    ];
  }
  if (!target.clustered) return [];
  return [
    "restoring a source in a cluster changes its creation time, so this server version re-copies all its " +
      `messages. Restore the stream and its sources in one run, or pass ${Flag.streamConfig} without ` +
      `sources${Number(config.num_replicas ?? 1) > 1 ? `. Also ${keepLeader}` : ""}`,
  ];
};

const checkMessageRoute: WarningCheck = (one) => {
  const way = oneByOne(one);
  return way ? messageWarnings(way, one.source.facts, one.config, one.target) : [];
};

const checkLeftovers: WarningCheck = ({ source, target, options, config }) => {
  const backedUp = options.config ? undefined : holderOf(source).leftover;
  const incomplete =
    backedUp &&
    `this backup is incomplete because it was taken after an interrupted restore of "${backedUp.of}". Restore an older backup, or ` +
      `pass ${Flag.streamConfig} with the stream's original configuration`;
  const origins = leftoversOf(target.streams, config.name).filter(({ kind }) => kind === "origin");
  return [...(incomplete ? [incomplete] : []), ...origins.map(leftoverText)];
};

// Messages that are published again get a new time, so none of them has expired. A merge has left expired ones out.
const ages = ({ source, config, route, outcome, options }: RestoreCase): Findings =>
  checkAges(
    route === "by-message" || outcome === "merge" ? 0 : source.expired,
    source.facts.messages,
    config,
    "immediately",
    // Applications need the stream and its consumers, also without a message.
    outcome !== "replace" && (options.isOfMany || options.withOrigins),
  );

/** A stream that is left as it is needs no servers. */
const placement = ({ config, target, outcome }: RestoreCase): Findings =>
  checkPlacement(config, outcome === "fail" || outcome === "skip" ? {} : target);

export const restoreChecks: PlanChecks<RestoreCase> = {
  refusals: [
    checkName,
    ({ source, target, options }) => sourceRefusals(options.config ?? source.config, target.version),
    checkMemory,
    checkMirrorReplicas,
    checkSequences,
    checkConfig,
    (one) => placement(one).refusals,
    checkNewQueue,
    checkLimits,
    (one) => ages(one).refusals,
  ],
  warnings: [
    checkUnanswered,
    (one) => placement(one).warnings,
    (one) => codedRemarks(ages(one)),
    ({ source }) => checkTtl(source.facts.ttlMessages),
    // Messages that must be republished cause a refusal instead.
    ({ config, source, target }) =>
      source.unpublishable ? [] : oversizedWarnings(config.name, source, target.maxPayload),
    ({ consumers }) => consumers,
    ({ config }) => checkCopying(config, "it is restored"),
    ({ config, target, source, outcome }) =>
      copiedAgainWarnings(config, target.streams, outcome === "merge" && source.facts.consumers.length > 0),
    (one) => compressionWarnings(one, one.source.facts, one.target.version),
    checkDuplicates,
    checkSources,
    checkFinishedJobs,
    checkLaterJobs,
    checkReusedRevisions,
    checkMessageRoute,
    checkLeftovers,
  ],
};

/** Why a stream must not be replaced, from the plan that would put it back. Pure. */
export function wayBackRefusals(back: RestorePlan, target: RestoreTarget): readonly Refusal[] {
  const { stream, config, format, route } = back;
  // Nobody wants back what a killed restore left.
  if (isUnfilled(holderOf({ config })) || target.halfMade?.some(({ name }) => name === stream)) return [];
  // A server does not compare a v1 archive with what the account stores, so a full account is no obstacle.
  const isV1 = route === "as-v1" || (route === "as-is" && format === "v1");
  const refusals = back.refusals
    .filter(({ code }) => !(isV1 && code === "account-storage"))
    .map(({ code, text }) => noWayBack(text, code.startsWith("account-") ? "Raise the account's limits." : undefined));
  const live = targetStreams(target).byName.get(stream);
  // During an upgrade, the stream may be placed on a server that lacks one of its settings.
  const unsupported =
    live && target.version.alternatives ? filterStreamConfig(live.config, target.version).dropped : [];
  if (unsupported.length > 0) {
    const reason = `some servers run nats-server ${target.version.text}, which does not support ${unsupported.join(", ")}`;
    refusals.push(noWayBack(reason, "Upgrade the remaining servers."));
  }
  const replicas = live?.cluster?.replicas ?? [];
  const offline = replicas.filter((replica) => replica.offline).map(({ name }) => name);
  if (offline.length === 0 || versionRules(target.version).placesOnOfflineServers) return refusals;
  const text = `nats-server ${target.version.text} cannot create a stream on offline servers: ${offline.join(", ")}`;
  return [...refusals, noWayBack(text, "Start the offline servers, or move the stream to other servers.")];
}

/** `hint`: what would make the way back possible. */
export const noWayBack = (reason: string, hint?: string): Refusal => ({
  code: "no-way-back",
  text: `a rollback would be impossible if the restore failed: ${reason}`,
  hint: `${hint ? `${hint} Or restore` : "Restore"} under another name (restore command, ${Flag.as}), or back up and delete the existing stream manually.`,
});
