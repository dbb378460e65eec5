import { Flag } from "../../hints/flag.ts";
import { countText, nameList, shortNameList } from "../../text/text.ts";
import type { ServerHealth } from "../diagnose/server-health.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import { coverageOf } from "../plan/coverage.ts";
import { memoryOfServer } from "../plan/missing-servers.ts";
import { serversWithoutTheirStreams } from "../plan/plan-lost-memory.ts";
import type { View } from "../plan/view.ts";
import { type Advice, type AdvisedStep, recoveryCommand, statusCommand } from "./advice.ts";
import { consumerRiskTexts, findConsumersAtRisk } from "./consumers-at-risk.ts";
import { decide, shortfalls, withRestoreDecisions } from "./decide.ts";
import { diskLossTexts, noReplicaTexts, shortfallTexts } from "./loss-texts.ts";
import { lostRegions } from "./lost-region.ts";

/** Members of the cluster that do not answer, have JetStream off, or have forgotten their streams. Pure. */
export function failedServers(view: View): readonly ServerHealth[] {
  const forgetful = serversWithoutTheirStreams(view);
  // Without a leader, nobody lists the members.
  const isMember = ({ member }: ServerHealth): boolean => member || view.meta.kind === "down";
  return [...view.servers.values()]
    .filter((server) => isMember(server) && server.removedAt === null && server.name !== server.peer)
    .filter((server) => isSilent(server) || server.kind === "disabled" || forgetful.has(server.name))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

const isSilent = ({ kind }: ServerHealth): boolean => kind === "silent" || kind === "gone";

/**
 * The short way: each failed server returns under its name, with an empty store if need be. Its replicas catch up, and
 * streams without another replica are restored. Nothing is removed. Pure.
 */
export function adviseRestart(view: View, failed: readonly ServerHealth[]): Advice {
  const servers = failed.map(({ name }) => name);
  const isFailed = (server: string): boolean => servers.includes(server);
  const affected = view.streams.filter(({ group }) => group === null || group.some(isFailed));
  const { alone = [], shared = [] } = Object.groupBy(affected, (stream) =>
    hasSurvivor(stream, isFailed) ? "shared" : "alone",
  );
  const { saved = [], unsaved = [] } = Object.groupBy(alone, ({ account, name }) =>
    coverageOf(view, account, name).isOwn ? "saved" : "unsaved",
  );
  const onlyCopies = [...unsaved.filter(isOnDisk), ...shared.filter((stream) => isInDoubt(view, stream))];
  const isUnknown = !view.inventoryComplete && failed.some((server) => !memoryOfServer(view, server).young);
  const irreplaceable = [...keysOf(onlyCopies), ...(isUnknown ? ["streams that Relight cannot list"] : [])];
  const consumers = findConsumersAtRisk(view, servers);
  const withBackedUpConsumers = consumers.filter(({ isInRepository }) => isInRepository).map(({ key }) => key);
  const words = withRestoreDecisions(view, { ...view.request.words, gone: [], released: [], cluster: undefined }, [
    ...keysOf(alone),
    ...withBackedUpConsumers,
  ]);
  // A server that has returned before the others may have lost streams already.
  const lost = shortfalls(view).flatMap(({ key, mayBeMeant }) => (mayBeMeant ? [] : [key]));
  const restored = [...new Set([...keysOf(saved), ...(view.request.backups.length > 0 ? lost : [])])];
  const restoredText = restored.length === 1 ? restored[0] : countText(restored.length, "stream");
  const work = [
    ...(restored.length > 0 ? [`restore ${restoredText} (keeping newer messages)`] : []),
    ...(withBackedUpConsumers.length > 0 ? ["restore lost consumer positions"] : []),
  ];
  const isRestored = irreplaceable.length === 0 && work.length > 0 && unsaved.length === 0;
  const last: AdvisedStep = isRestored
    ? {
        text: lost.length > 0 ? "Then run" : "After a restart with an empty store, run",
        command: recoveryCommand("apply", { words, accept: [] }),
      }
    : { text: "Check the status again", command: statusCommand };
  return {
    cause: causeOf(failed),
    servers,
    streams: keysOf(affected),
    losses: [
      ...diskLossTexts(view, servers, { saved, unsaved, shared }),
      ...noReplicaTexts(view, servers),
      ...consumerRiskTexts(consumers),
      ...shortfallTexts(view, []),
    ],
    steps: [...startSteps(failed), emptyStartStep(view, failed, irreplaceable), last],
    otherwise: replacementStep(view, failed),
    work: isRestored ? work.join(" and ") : null,
    recovery: null,
  };
}

const keysOf = (streams: readonly StreamHealth[]): readonly string[] => streams.map(({ key }) => key);

/** A stream in memory has ended with its server, whatever happens to the disk. */
const isOnDisk = ({ settings, remembered }: StreamHealth): boolean =>
  (settings?.storage ?? remembered?.storage) !== "memory";

/** Whether another server has reported a replica that has not been emptied. */
function hasSurvivor({ replicas, remembered }: StreamHealth, isFailed: (server: string) => boolean): boolean {
  const isEmpty = (remembered?.counters?.lastSeq ?? 0) === 0;
  return replicas.some(({ server, state }) => !isFailed(server) && (isEmpty || state.lastSeq > 0));
}

/** The other replicas differ, have lost messages, or could be outvoted by one more empty replica. */
function isInDoubt({ rules, regressions }: View, { account, name, divergence, replicas }: StreamHealth): boolean {
  const hasLost = regressions.some(
    (one) => one.account === account && one.stream === name && one.kind !== "consumer-reset",
  );
  const empty = replicas.filter(({ state }) => state.lastSeq === 0).length;
  const mayBeOutvoted = rules.emptyReplicasOutvote && empty > 0 && empty < replicas.length;
  return divergence.length > 0 || hasLost || mayBeOutvoted || replicas.every(({ lost }) => lost > 0);
}

function byFault(failed: readonly ServerHealth[]): Partial<Record<"silent" | "off" | "forgetful", readonly string[]>> {
  const faultOf = (server: ServerHealth): "silent" | "off" | "forgetful" => {
    if (isSilent(server)) return "silent";
    return server.kind === "disabled" ? "off" : "forgetful";
  };
  const groups = Object.entries(Object.groupBy(failed, faultOf));
  return Object.fromEntries(groups.map(([fault, servers]) => [fault, servers.map(({ name }) => name)]));
}

function causeOf(failed: readonly ServerHealth[]): string {
  const { silent, off, forgetful } = byFault(failed);
  return [
    silent && `${nameList(silent)} ${silent.length === 1 ? "is" : "are"} unreachable`,
    off && `JetStream is disabled on ${nameList(off)} (the disk may be full or failing)`,
    forgetful && `streams are missing on ${nameList(forgetful)} (the meta snapshot may be corrupt)`,
  ]
    .filter((text) => text !== undefined)
    .join("; ");
}

/** The ways that keep the disk. A restart does not help a server that has forgotten its streams. */
function startSteps(failed: readonly ServerHealth[]): readonly AdvisedStep[] {
  const { silent, off, forgetful } = byFault(failed);
  return [
    off &&
      `Free up or repair the storage on ${nameList(off)}, then restart ` +
        `${off.length === 1 ? "the server" : "the servers"}.`,
    silent &&
      `Restart ${nameList(silent)}. If ${silent.length === 1 ? "its disk is" : "their disks are"} intact, no other ` +
        "step is needed.",
    forgetful && `Stop ${nameList(forgetful)}.`,
  ].flatMap((text) => (text === undefined ? [] : [{ text }]));
}

/** The sentences to append about starting several servers with empty stores. */
export function emptyStartOrder(view: View, failed: readonly ServerHealth[]): string {
  if (failed.length === 1) return "";
  return view.rules.emptyReplicasOutvote
    ? " Restart one server at a time and wait for its replicas to catch up. Otherwise, two empty servers can elect " +
        "a leader that has no data."
    : " Leaders are elected only after all servers are online.";
}

function emptyStartStep(view: View, failed: readonly ServerHealth[], irreplaceable: readonly string[]): AdvisedStep {
  const isOne = failed.length === 1;
  const start = "move the store directory aside and restart under the same name.";
  const order = emptyStartOrder(view, failed);
  if (irreplaceable.length > 0) {
    const names = nameList(failed.map(({ name }) => name));
    const streams = shortNameList(irreplaceable, 3);
    const warning = `Do not wipe ${names}: ${isOne ? "it" : "they"} may have the only intact copy of ${streams}.`;
    return {
      text: `${warning} ` + `If ${isOne ? "the" : "a"} disk is permanently lost, ${start}${order}`,
    };
  }
  if (failed.every(({ kind }) => kind === "alive")) return { text: `M${start.slice(1)}${order}` };
  return { text: `If ${isOne ? "the" : "a"} disk is lost or the server fails to start, ${start}${order}` };
}

/** The second way: a removal. Only servers that do not answer can be removed. */
function replacementStep(view: View, failed: readonly ServerHealth[]): AdvisedStep | null {
  if (!failed.every(isSilent)) return null;
  const gone = failed.map(({ name }) => name);
  const recovery = decide(view, { ...view.request.words, gone });
  const { steps } = recovery.plan;
  const regions = lostRegions(view, gone);
  // From 2.12 to 2.14 only the old names give the meta group a quorum.
  if (steps.some(({ id }) => id === "ask:meta")) return regions.length > 0 ? rebuildRegionStep(regions, gone) : null;
  const isOne = gone.length === 1;
  const missing = steps.filter(({ kind }) => kind === "add-node");
  // Only somebody who has asked for a removal hears of this way, which leaves streams short of a replica.
  const isOptional = failed.every(({ byWord }) => byWord) && missing.every((step) => step.arguments.fewerWillDo);
  const newServers = isOne ? "a server with a new name" : "servers with new names";
  const added =
    missing.length > 0 ? ` and add ${newServers}${isOptional ? ` (or pass ${Flag.withoutSpare})` : ""}` : "";
  const stopped = `keep ${isOne ? "it" : "them"} stopped`;
  const { released, cluster } = recovery.words;
  const actions = released.length > 0 ? ["accept the data loss above"] : [];
  if (cluster !== undefined) actions.push(`restore the lost streams in cluster ${cluster}`);
  return {
    text:
      `If ${nameList(gone)} ${isOne ? "is" : "are"} permanently lost, ${stopped}${added}. Then ` +
      `${actions.join(" and ") || "run"}`,
    command: recoveryCommand("apply", recovery),
  };
}

function rebuildRegionStep(regions: readonly string[], servers: readonly string[]): AdvisedStep {
  return {
    text:
      `If the machines in ${nameList(regions)} are permanently lost, start ${nameList(servers)} on new machines. ` +
      "Use empty stores and the same server names, cluster name and tags, then continue with the last step. " +
      "This nats-server version requires the original names to elect a meta leader.",
  };
}
