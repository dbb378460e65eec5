import { Flag } from "../../hints/flag.ts";
import { type SuggestedCommand, suggested } from "../../hints/shell-command.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import {
  type DataGap,
  type DataInBackup,
  emptyReport,
  failedReport,
  inAccount,
  joinReports,
  type LossReport,
} from "../plan/loss-report.ts";
import { openLossReports } from "./open-loss-reports.ts";
import type { PlannedSite } from "./plan-site.ts";
import type { PlannedStream } from "./site-plan.ts";
import type { SiteRun, SiteStreamResult } from "./site-run.ts";
import type { Tally } from "./tally.ts";
import { unsavedReport } from "./unsaved-streams.ts";

/** What a site's restore knows when it ends. The maps are by key. */
export interface SiteLossFacts {
  readonly planned: readonly Pick<PlannedStream, "key" | "account" | "stream" | "messages" | "asOf">[];
  readonly results: ReadonlyMap<string, Pick<SiteStreamResult, "status">>;
  /** Of the streams whose backups were sent. */
  readonly reports: ReadonlyMap<string, LossReport>;
  /** The keys of the streams that lacked messages in the last comparison. */
  readonly incomplete: ReadonlySet<string>;
  /** The open losses of the other streams, also of those that the plan leaves out. */
  readonly open: ReadonlyMap<string, LossReport>;
  /** The keys of the streams that the old site had, and no backup has. */
  readonly neverBackedUp: readonly string[];
  /** When the run began; RFC 3339. */
  readonly begun: string;
}

/** The report of a site's restore, or of a shard's part. It throws nothing. */
export async function readSiteLosses(
  { options: { repository, backup }, choices, incomplete }: SiteRun,
  { plan }: PlannedSite,
  { results, reports }: Tally,
  begun: string,
): Promise<LossReport> {
  const { gone = [], superseded = [], neverBackedUp = [], excluded } = backup;
  const uncompared = [...results.values()].filter(
    ({ key, status }) => !reports.has(key) && (status === "back" || status === "restored"),
  );
  const leftOut = [...gone, ...superseded.map(({ entry }) => entry), ...(excluded?.streams ?? [])].map(keyOf);
  // Only `latest` has `lost`. A merge leaves out only what cannot be restored, such as the streams of a deleted account.
  const wantsDeleted = backup.lost !== undefined && choices.ifExists !== "merge";
  const inRestoredAccounts = gone.filter(({ account }) =>
    plan.streams.some(({ key }) => key.startsWith(`${account}/`)),
  );
  const wanted = [...uncompared.map(({ key }) => key), ...(wantsDeleted ? inRestoredAccounts.map(keyOf) : [])];
  const open = new Map([
    ...(await openLossReports(repository, leftOut)),
    ...(await openLossReports(repository, wanted, { isWanted: true })),
  ]);
  const report = siteLossReport({ planned: plan.streams, results, reports, incomplete, open, neverBackedUp, begun });
  const typed = (choices.accountMap ?? []).flatMap((pair) => [Flag.mapAccount, pair.join("=")]);
  const { words } = suggested`${{ typed }}`;
  // Without the map, a restore would go into the old account.
  const withMap = (command: SuggestedCommand): SuggestedCommand =>
    command.words[1] === "restore" ? { ...command, words: [...command.words, ...words] } : command;
  const mapped = ({ command, copyCommand, ...one }: DataInBackup): DataInBackup => ({
    ...one,
    command: command && withMap(command),
    ...(copyCommand && { copyCommand: withMap(copyCommand) }),
  });
  return { ...report, onlyInBackup: report.onlyInBackup.map(mapped) };
}

/** Every stream of the old site has its place in the report, also if this run has not sent its backup. Pure. */
export function siteLossReport(facts: SiteLossFacts): LossReport {
  const { planned, results, reports, incomplete, open, neverBackedUp, begun } = facts;
  const accounts = new Map(planned.map(({ key, account }) => [key, account]));
  const placed = (key: string, report: LossReport): LossReport =>
    inAccount(report, accounts.get(key) ?? key.slice(0, key.lastIndexOf("/")));
  const reportOf = (one: SiteLossFacts["planned"][number]): LossReport => {
    const sent = reports.get(one.key);
    // A report that names what is missing says more than the comparison.
    if (sent && (sent.onlyInBackup.length > 0 || !incomplete.has(one.key))) return sent;
    return unsent(one, incomplete.has(one.key) ? "skipped" : results.get(one.key)?.status, begun);
  };
  return joinReports([
    ...planned.map((one) => placed(one.key, reportOf(one))),
    ...Array.from(open, ([key, report]) => placed(key, report)),
    ...neverBackedUp.map((key) => placed(key, unsavedReport(key.slice(key.lastIndexOf("/") + 1), begun))),
  ]);
}

/** Nothing tells when such a stream was lost, so its gap lasts until the run began. */
function unsent(
  { key, stream, messages, asOf }: SiteLossFacts["planned"][number],
  status: SiteStreamResult["status"] | undefined,
  begun: string,
): LossReport {
  if (status === undefined || status === "failed") return failedReport(stream);
  const gap: DataGap = { stream, from: asOf, until: begun, messages: null };
  if (status !== "skipped")
    return { ...emptyReport, back: [{ stream, count: messages, unit: "message" }], inNoBackup: [gap] };
  const command = suggested`relight restore ${asOf} ${key} --if-exists merge`;
  // The live stream may have some of the messages.
  const left: DataInBackup = {
    stream,
    reason: "missing",
    count: null,
    unit: "message",
    backup: asOf,
    isOpen: false,
    command,
  };
  return { back: [], onlyInBackup: messages > 0 ? [left] : [], inNoBackup: [gap] };
}
