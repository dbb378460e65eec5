import { Flag } from "../../hints/flag.ts";
import type { StreamName } from "../../repository/snapshots/kept-backups.ts";
import { redeliveryRemarks } from "../../restore/plan/plan-redeliveries.ts";
import { secondsText, type TailPlan, wholeText } from "../../restore/plan/plan-tail.ts";
import { codedRemarks, type Remark, resolveRemarks } from "../../restore/plan/remarks.ts";
import { addressLines, type StreamAddress } from "../../restore/plan/stream-address.ts";
import type { RestoredSite } from "../../restore/site/restored-site.ts";
import {
  type DomainRoom,
  isLackOfRoom,
  isSent,
  type PlannedStream,
  type Remainder,
  type SitePlan,
} from "../../restore/site/site-plan.ts";
import { countText, formatBytes, groupDigits, shortCommaList, timeText } from "../../text/text.ts";
import { formatSeconds } from "../../time/duration.ts";
import { detailLevel } from "./detail-level.ts";
import { groupRemarks, type RemarkGroup, remarksText, type StreamRemark, selectRemarks } from "./restore-remarks.ts";
import { suggest } from "./suggest.ts";
import { renderTable } from "./table.ts";

type Finding = Omit<Remainder, "code">;

/** A text names so many findings of one kind, accounts, and streams for one warning. The JSON has all. */
const shown = { findings: 12, accounts: 20, streams: 100 };

/** The plan for a person: first whether it fits, then what happens. `isWhole`: a dry run, which lists every account. */
export function sitePlanText(plan: SitePlan, leftOut: readonly Finding[], isWhole: boolean): string {
  const refusals = plan.streams.flatMap(({ name, refusals }) => refusals.map((one) => ({ ...one, name })));
  const ofAccounts = plan.accounts.flatMap(({ name, action, refusal }) =>
    action === "refuse" && refusal ? { ...refusal, name } : [],
  );
  const told = new Set(ofAccounts.map(({ text }) => text));
  const findings = (all: typeof refusals): Finding[] =>
    joined(all.map(({ name, text, hint }) => ({ about: [name], text, hint })));
  const sentences = (pick: (one: PlannedStream) => readonly string[]): Finding[] =>
    plan.streams.flatMap((one) => pick(one).map((text) => ({ about: [one.name], text })));
  const groupsOf = (pick: (stream: PlannedStream) => readonly Remark[]): RemarkGroup[] =>
    groupsIn(
      plan,
      plan.streams.flatMap((stream) => pick(stream).map((remark) => ({ stream: stream.name, remark }))),
    );
  const warnings = plan.accounts.flatMap(({ name, warnings }) => warnings.map((text) => ({ about: [name], text })));
  const exceptions = refusals.length > 0 ? " except those rejected below" : "";
  const verdict = plan.fits ? `can host all streams${exceptions}` : "cannot host all streams";
  return [
    `The target site ${verdict}.\n${plan.room.map((domain) => roomText(domain, plan.room.length > 1)).join("")}`,
    siteLines(plan),
    listText("Insufficient resources:", findings(refusals.filter(isLackOfRoom))),
    `${accountsText(plan)}${streamsText(plan)}`,
    accountTable(plan, isWhole),
    tailTable(plan, isWhole),
    listText(
      "Streams that require a full restore:",
      joined(sentences(({ tail }) => (isUncut(tail) ? [`will be restored in full because ${wholeText(tail)}`] : []))),
    ),
    listText(
      "Cannot be restored:",
      findings([...ofAccounts, ...refusals.filter((one) => !isLackOfRoom(one) && !told.has(one.text))]),
    ),
    listText("Not included in this restore:", leftOut),
    groupsText(
      "Redeliveries:",
      groupsOf(({ redeliveries }) => redeliveryRemarks(redeliveries)),
    ),
    groupsText(
      "Changes:",
      groupsOf(({ changes }) => changes),
    ),
    groupsText("Warnings:", [
      ...joined([...plan.warnings, ...warnings]).map(({ about, text }) => ({ text, scope: shortCommaList(about) })),
      ...groupsOf((stream) => resolveRemarks(stream.warnings, codedRemarks(stream))),
    ]),
  ]
    .filter((part) => part !== "")
    .join("\n");
}

/** Names the sites if they differ. The table has the accounts, domains and clusters. */
function siteLines({ streams }: SitePlan): string {
  const siteOnly = (address: StreamAddress | undefined): StreamAddress | undefined =>
    address?.site ? { ...address, account: null, domain: null, cluster: null } : undefined;
  const sites = streams
    .filter(({ target, source }) => source?.site && source.site !== target?.site)
    .map(({ target, source }) => ({ target: siteOnly(target), source: siteOnly(source) }));
  return addressLines(sites)
    .map((line) => `${line}\n`)
    .join("");
}

function roomText({ domain, servers, file, memory }: DomainRoom, isNamed: boolean): string {
  const space = ({ needed, free }: DomainRoom["file"], where: string): string =>
    `${formatBytes(needed)} of ${where} (${formatBytes(free)} available)`;
  const needs = [space(file, "file storage"), ...(memory.needed > 0 ? [space(memory, "memory")] : [])].join(" and ");
  const noDomainLabel = isNamed ? "No domain: " : "";
  const where = domain === null ? noDomainLabel : `Domain ${domain}: `;
  return `  ${where}${servers.length === 0 ? "no servers" : `The restore requires ${needs} on ${countText(servers.length, "server")}`}\n`;
}

const counted = (counts: readonly (readonly [number, string])[]): string =>
  counts.flatMap(([count, text]) => (count > 0 ? `${groupDigits(count)} ${text}` : [])).join(", ") || "none";

function accountsText({ accounts }: SitePlan): string {
  const count = (action: string): number => accounts.filter((one) => one.action === action).length;
  const newer = shortCommaList(accounts.filter(({ action }) => action === "keep-newer").map(({ name }) => name));
  return `Accounts: ${counted([
    [count("push"), "to push"],
    [count("keep"), "already present"],
    [count("keep-newer"), `already present with a newer JWT (${newer})`],
    [count("refuse"), "rejected"],
  ])}\n`;
}

function streamsText({ streams }: SitePlan): string {
  const count = (action: string): number => streams.filter((one) => one.action === action).length;
  const sent = streams.filter(isSent);
  const times = sent.map(({ asOf }) => asOf).sort();
  const first = timeText(times[0] ?? "");
  const last = timeText(times.at(-1) ?? "");
  const copies = sent.filter(({ origins }) => origins.length > 0).length;
  const head = `Streams:  ${counted([
    [count("create"), "to create"],
    [count("merge"), "to merge"],
    [count("finish"), "to finish"],
    [count("back"), "already restored"],
    [count("skip"), "to skip"],
    [count("refuse"), "rejected"],
  ])}\n`;
  if (sent.length === 0) return head;
  const lines = [
    `${countText(sum(sent, "messages"), "message")}, ${formatBytes(sum(sent, "bytes"))}, as of ${first}`,
    ...(first === last ? [] : [`newest backup: ${last}`]),
    ...(copies > 0
      ? [
          `${countText(copies, "stream")} will be restored after the streams that ${copies === 1 ? "it copies" : "they copy"} from`,
        ]
      : []),
    ...(count("merge") > 0
      ? [`each stream will reject publishes while it is merged, unless you pass ${Flag.append}`]
      : []),
  ];
  return head + lines.map((line) => `          ${line}\n`).join("");
}

const sum = (streams: readonly PlannedStream[], field: "messages" | "bytes"): number =>
  streams.reduce((all, one) => all + one[field], 0);

function accountTable({ streams }: SitePlan, isWhole: boolean): string {
  const sent = streams.filter(isSent);
  const accountOf = ({ name, stream }: PlannedStream): string => name.slice(0, -stream.length - 1);
  const accounts = new Set(sent.map(accountOf)).size;
  if (accounts === 0) return "";
  if (accounts > shown.accounts && !isWhole)
    return `Pass ${Flag.dryRun} to list all ${groupDigits(accounts)} accounts with streams.\n`;
  const clusterOf = ({ target }: PlannedStream): string => target?.cluster ?? "";
  const sourceOf = ({ source, target }: PlannedStream): string =>
    source && source.account !== target?.account ? (source.account ?? "") : "";
  const columns = [
    { title: "Account", cell: accountOf },
    ...(sent.some(clusterOf) ? [{ title: "Cluster", cell: clusterOf }] : []),
    ...(sent.some(sourceOf) ? [{ title: "Source account", cell: sourceOf }] : []),
  ];
  const cellsOf = (stream: PlannedStream): string[] => columns.map(({ cell }) => cell(stream));
  const rows = [...Map.groupBy(sent, (stream) => cellsOf(stream).join(" "))]
    .sort(([a], [b]) => a.localeCompare(b))
    .map(([, group]) => [
      ...cellsOf(group[0] as PlannedStream),
      groupDigits(group.length),
      groupDigits(sum(group, "messages")),
      formatBytes(sum(group, "bytes")),
    ]);
  return renderTable([...columns.map(({ title }) => title), "Streams", "Messages", "Size"], rows);
}

const isUncut = (tail: TailPlan | undefined): tail is TailPlan =>
  tail?.history.messages === 0 && tail.restored.messages > 0;

/** The streams with the most history come first. */
function tailTable({ streams }: SitePlan, isWhole: boolean): string {
  const tails = streams
    .flatMap(({ name, tail, action }) => (tail?.history.messages && action !== "refuse" ? { ...tail, name } : []))
    .sort((a, b) => b.history.bytes - a.history.bytes);
  if (tails.length === 0) return "";
  const listed = isWhole ? tails : tails.slice(0, shown.findings);
  const rows = listed.map(({ name, restored, history }) => [
    name,
    ...[restored, history].flatMap((one) => [formatBytes(one.bytes), secondsText(one)]),
  ]);
  const more = tails.length - listed.length;
  const rest = more > 0 ? `and ${groupDigits(more)} more (pass ${Flag.dryRun} to list all)\n` : "";
  return renderTable(["Stream", "To restore now", "Est. time", "Left in the backup", "Est. time"], rows) + rest;
}

/** What was done, how the site compares with its backups, and what is left. */
export function restoredSiteText(
  restored: RestoredSite & { readonly expired?: readonly StreamName[] },
  seconds: number,
): string {
  const { pushed, toPushAgain, results, comparison, remainders } = restored;
  const count = (status: string): number => results.filter((one) => one.status === status).length;
  const messages = results.reduce((all, one) => all + (one.status === "restored" ? one.messages : 0), 0);
  const rest = [
    ...(count("back") > 0 ? [`Already restored: ${countText(count("back"), "stream")}.`] : []),
    ...(count("failed") > 0 ? [`Not restored: ${countText(count("failed"), "stream")}.`] : []),
  ];
  const lines = [
    `Restored ${pushed.length > 0 ? `${countText(pushed.length, "account")} and ` : ""}${countText(count("restored"), "stream")} with ${countText(messages, "message")} in ${formatSeconds(seconds)}.`,
    ...rest,
  ];
  if (comparison) {
    const { accounts, streams, copies, differences, waiting } = comparison;
    const found = differences.length === 0 ? "no differences" : countText(differences.length, "difference");
    lines.push(
      `Compared ${countText(accounts, "account")} and ${countText(streams, "stream")} with their backups: ${found}.`,
    );
    const reached = copies - new Set(waiting.map(({ about }) => about)).size;
    if (copies > 0)
      lines.push(
        `Mirrors and sourcing streams connected to their origins: ${groupDigits(reached)} of ${groupDigits(copies)}.`,
      );
  }
  const steps = remainders.filter(({ code }) => code !== "warning");
  const kinds = [...Map.groupBy(steps, ({ code }) => code).values()];
  const mustPush = toPushAgain.length > 0;
  const nothing = `No further action is required${mustPush ? " for the streams" : ""}.\n`;
  const isDone = (restored.lossReport?.onlyInBackup.length ?? 0) === 0 && !restored.expired?.length;
  const parts = [
    `${lines.join("\n")}\n`,
    remainders.length === 0 && isDone ? nothing : "",
    steps.length > 0 ? `\nNext steps:\n${kinds.map(itemsText).join("")}` : "",
    laterWarningsText(restored),
    mustPush ? pushAgainText : "",
  ];
  return parts.join("");
}

/** The warnings that the plan has not shown already. */
function laterWarningsText({ plan, results, remainders }: RestoredSite): string {
  const warnings = remainders
    .filter(({ code }) => code === "warning")
    .flatMap(({ about, text }) => about.map((name) => ({ name, text })));
  if (warnings.length === 0) return "";
  const planned = new Set([
    ...plan.warnings.flatMap(({ about, text }) => about.map((name) => `${name} ${text}`)),
    ...[...plan.accounts, ...plan.streams].flatMap(({ name, warnings }) => warnings.map((text) => `${name} ${text}`)),
  ]);
  const resultsByName = new Map(results.map((result) => [result.name, result]));
  const later = warnings
    .filter(({ name, text }) => !planned.has(`${name} ${text}`))
    .flatMap(({ name, text }) =>
      resolveRemarks([text], codedRemarks(resultsByName.get(name))).map((remark) => ({ stream: name, remark })),
    );
  const reminder = later.length < warnings.length ? "Review the warnings in the plan above.\n" : "";
  return `\n${groupsText("Warnings:", groupsIn(plan, later))}${reminder}`;
}

const groupsIn = (plan: SitePlan, remarks: readonly StreamRemark[]): RemarkGroup[] =>
  groupRemarks(selectRemarks(remarks, detailLevel()), { total: plan.streams.length, maxNamed: shown.streams });

const groupsText = (title: string, groups: readonly RemarkGroup[]): string =>
  remarksText(title, groups.slice(0, shown.findings)) + omittedText(groups.length - shown.findings);

const omittedText = (count: number): string =>
  count > 0 ? `  and ${groupDigits(count)} more (pass ${Flag.json} to list all)\n` : "";

const pushAgainText = `
Account JWTs were restored from the backup, so users that were revoked after the backup can log in again.
Push your current accounts before clients connect (for example, nsc push --all).
`;

function joined(findings: readonly Finding[]): Finding[] {
  const groups = [...Map.groupBy(findings, ({ text }) => text).values()];
  return groups.map((group) => ({ ...(group[0] as Finding), about: group.flatMap(({ about }) => about).sort() }));
}

const listText = (title: string, findings: readonly Finding[]): string =>
  findings.length === 0 ? "" : `${title}\n${itemsText(findings)}`;

function itemsText(findings: readonly Finding[]): string {
  const items = findings.slice(0, shown.findings).map(({ about, text, hint }, at) => {
    // Neighbours with one hint name it once.
    const isTold = hint === undefined || (at + 1 < shown.findings && findings[at + 1]?.hint === hint);
    return `  ${shortCommaList(about)}: ${text}\n${isTold ? "" : `    hint: ${suggest(hint)}\n`}`;
  });
  return items.join("") + omittedText(findings.length - shown.findings);
}
