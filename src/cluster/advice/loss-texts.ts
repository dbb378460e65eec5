import { countText, nameList, readableTimes, shortNameList, timeText } from "../../text/text.ts";
import { heldAfter } from "../apply/recovery-losses.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import type { PlanStep } from "../plan/cluster-plan.ts";
import { coverageOf } from "../plan/coverage.ts";
import { findLostStreams } from "../plan/find-lost-streams.ts";
import type { View } from "../plan/view.ts";
import { shortfalls } from "./decide.ts";

/** So many streams are named in a sentence, or get a sentence of their own. */
const shownStreams = 3;

/** The streams of failed servers, by what else has their messages. */
interface ExposedStreams {
  /** Only a backup. */
  readonly saved: readonly StreamHealth[];
  /** Nothing that Relight knows of. */
  readonly unsaved: readonly StreamHealth[];
  /** Another server. */
  readonly shared: readonly StreamHealth[];
}

const namesOf = (streams: readonly { readonly key: string }[]): string =>
  shortNameList(
    streams.map(({ key }) => key),
    shownStreams,
  );

/** What is lost if the disks of `servers` are. Pure. */
export function diskLossTexts(
  view: View,
  servers: readonly string[],
  { saved, unsaved, shared }: ExposedStreams,
): readonly string[] {
  const homesOf = (streams: readonly StreamHealth[]): readonly string[] =>
    servers.filter((name) => streams.some(({ group }) => group?.includes(name) ?? true));
  const disksOf = (streams: readonly StreamHealth[]): string =>
    homesOf(streams).length === 1 ? "that disk" : "those disks";
  const onlyThere = (streams: readonly StreamHealth[]): string => {
    const verb = streams.some(({ group }) => group === null) ? "may be" : streams.length === 1 ? "is" : "are";
    const former = [...new Set(streams.flatMap(({ movedFrom }) => movedFrom))];
    const note =
      former.length > 0 ? ` (${nameList(former)} no longer ${former.length === 1 ? "has" : "have"} the data)` : "";
    return `${namesOf(streams)} ${verb} only on ${nameList(homesOf(streams))}${note}`;
  };
  const stopped = shared.filter(({ kind }) => kind === "below-quorum");
  const lack = view.request.backups.length === 0 ? "Relight has found no backups" : "in no backup";
  return [
    ...(saved.length > 0 ? [`${onlyThere(saved)}. Without ${disksOf(saved)}, ${afterBackupText(view, saved)}.`] : []),
    ...(unsaved.length > 0 ? [`${onlyThere(unsaved)}, and ${lack}.`] : []),
    ...(stopped.length > 0
      ? [
          `No quorum: ${namesOf(stopped)}. Without the disks of ${nameList(homesOf(stopped))}, the last messages before the failure may be lost.`,
        ]
      : []),
  ];
}

/** The backup of an idle stream may be much older than the others, so its time is not theirs. */
const backupText = (streams: number, oldest: string): string =>
  streams === 1 ? `the backup of ${timeText(oldest)}` : `their last backups (the oldest of ${timeText(oldest)})`;

/** "what came after the backup of 2027-01-01 10:00:00 UTC is lost: at least 20 messages" */
function afterBackupText(view: View, streams: readonly StreamHealth[]): string {
  const coverages = streams.map(({ account, name }) => coverageOf(view, account, name));
  const [oldest = ""] = coverages.flatMap(({ backup }) => backup?.takenAt ?? []).sort();
  const lacking = coverages.reduce(
    (sum, { backup, baseline }) => sum + (baseline ? heldAfter(baseline, backup?.lastSeq ?? 0) : 0),
    0,
  );
  const amount = lacking > 0 ? `: at least ${countText(lacking, "message")}` : "";
  return `what came after ${backupText(streams.length, oldest)} is lost${amount}`;
}

/** What the removal of `servers` gives up. Pure. */
export function removalLossTexts(view: View, servers: readonly string[]): readonly string[] {
  if (servers.length === 0) return [];
  const affected = view.streams.filter(({ group }) => group === null || group.some((name) => servers.includes(name)));
  const groups = Object.groupBy(affected, ({ kind, account, name }) => {
    if (kind !== "lost" && kind !== "unplaced") return "shared";
    return coverageOf(view, account, name).isOwn ? "saved" : "unsaved";
  });
  return diskLossTexts(view, servers, { saved: [], unsaved: [], shared: [], ...groups });
}

/**
 * The streams without a replica that the other texts leave out, because their servers are removed already. `servers`
 * are those whose streams have a text of their own. Pure.
 */
export function noReplicaTexts(view: View, servers: readonly string[]): readonly string[] {
  const reported = new Set(shortfalls(view).map(({ key }) => key));
  const isOnServers = ({ group }: StreamHealth): boolean => (group ?? servers).some((name) => servers.includes(name));
  const streams = findLostStreams(view)
    .flatMap(({ health }) => health ?? [])
    .filter((stream) => stream.leader === null && !reported.has(stream.key) && !isOnServers(stream));
  const { saved = [], unsaved = [] } = Object.groupBy(streams, ({ account, name }) =>
    coverageOf(view, account, name).isOwn ? "saved" : "unsaved",
  );
  const texts: string[] = [];
  if (saved.length > 0) texts.push(`No replica of ${namesOf(saved)} is left, so ${afterBackupText(view, saved)}.`);
  if (unsaved.length > 0) texts.push(`No replica of ${namesOf(unsaved)} is left, and Relight has found no backup.`);
  return texts;
}

/** A loss that is accepted gets no report afterwards, so more of those are told in full. */
const shownAccepted = 12;

/** What streams have lost already, and how far the restores among `steps` reach. Pure. */
export function shortfallTexts(
  view: View,
  steps: readonly PlanStep[],
  accept: readonly string[] = [],
): readonly string[] {
  const missing = shortfalls(view);
  const { accepted = [], others = [] } = Object.groupBy(missing, ({ key }) =>
    accept.includes(key) ? "accepted" : "others",
  );
  const shown = [...accepted.slice(0, shownAccepted), ...others.slice(0, shownStreams)];
  const rest = missing.filter((one) => !shown.includes(one));
  const restores = steps.filter(({ kind, target }) => {
    return kind === "restore" && missing.some(({ key }) => key === `${target.account}/${target.stream}`);
  });
  const [oldest] = restores.flatMap((step) => step.arguments.takenAt ?? []).sort();
  const restored = namesOf(restores.map(({ target }) => ({ key: `${target.account}/${target.stream}` })));
  return [
    ...shown.map(({ text }) => `${readableTimes(text)}.`),
    ...(rest.length > 0 ? [`Also: ${namesOf(rest)}.`] : []),
    ...(oldest
      ? [
          `Backups bring ${restored} back. What came between ${backupText(restores.length, oldest)} and the loss stays lost.`,
        ]
      : []),
  ];
}
