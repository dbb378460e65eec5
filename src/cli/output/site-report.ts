import { claimsOf } from "../../jetstream/accounts/account-jwt.ts";
import { AccountNames } from "../../jetstream/accounts/account-names.ts";
import { accountIdentity, type SiteServer, streamsOfSite } from "../../jetstream/accounts/site.ts";
import type { WrittenConfig } from "../../maintenance/server-configs/write-configs.ts";
import type { SiteRecord } from "../../repository/sites/site-records.ts";
import type { StreamName } from "../../repository/snapshots/kept-backups.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { countText, formatBytes, groupDigits, shortCommaList, shortNameList, timeText } from "../../text/text.ts";
import { printText, writeStdout } from "./print-text.ts";
import { renderPages, renderTable } from "./table.ts";

/** Prints what a person needs to build the site again. Keys and JWTs stay whole, so that they can be copied. */
export async function printSite(site: SiteRecord, entries: readonly StreamName[]): Promise<void> {
  const names = new AccountNames(site.accounts);
  const stored = new Set(entries.map(keyOf));
  const rows = site.accounts.map(({ id, domains, vanishedAt }) => {
    const streams = domains.flatMap(({ domain, streams }) => {
      return streams.map((stream) => keyOf({ account: accountIdentity(id, domain), stream }));
    });
    const lacking = streams.filter((key) => !stored.has(key)).length;
    const notes = [
      ...(id === site.systemAccount ? ["system account"] : []),
      ...(vanishedAt ? [`missing since ${timeText(vanishedAt)}`] : []),
      ...(lacking > 0 ? [`${groupDigits(lacking)} without a backup`] : []),
    ];
    const used = domains.flatMap(({ domain, streams }) => (domain !== null && streams.length > 0 ? domain : []));
    return [names.nameOf(id), groupDigits(streams.length), used.join(", "), notes.join(", ")];
  });
  rows.sort(([a = ""], [b = ""]) => a.localeCompare(b));
  const system = site.accounts.find(({ id }) => id === site.systemAccount);
  const { operators } = site;
  const trust = [
    ...site.operators.map((jwt) => `# ${claimsOf(jwt).name}\n`),
    ...(site.operators.length > 0
      ? [`operator: ${operators.length > 1 ? `[${operators.join(", ")}]` : operators[0]}\n`]
      : []),
    ...(system?.jwt ? [`system_account: ${system.id}\nresolver_preload {\n  ${system.id}: ${system.jwt}\n}\n`] : []),
  ];
  await writeStdout(
    `Site configuration recorded at ${timeText(site.time.toISOString())}\n\n${site.servers.map((one) => serverText(one, names)).join("\n")}\n`,
  );
  const table = [...renderPages(["Account", "Streams", "Domains", ""], [rows])].join("");
  // Scripts cut the configuration out from the first line that begins with "operator".
  await writeStdout(/^operator/m.test(table) ? table.replace(/^(?=.)/gm, " ") : table);
  if (trust.length > 0) await writeStdout(`\nAdd to the configuration of each server:\n\n${trust.join("")}`);
}

function serverText(
  { name, version, cluster, domain, tags, jetstream, settings, leaves = [] }: SiteServer,
  names: AccountNames,
): string {
  const space =
    jetstream && `${formatBytes(jetstream.maxStorage)} file storage, ${formatBytes(jetstream.maxMemory)} memory`;
  const facts = [
    ...(cluster ? [`cluster: ${cluster}`] : []),
    ...(domain ? [`domain: ${domain}`] : []),
    ...(tags.length > 0 ? [`tags: ${tags.join(", ")}`] : []),
    `JetStream: ${space ?? "off"}`,
    ...settingLines(settings, ""),
    ...leaves.map((leaf) => {
      const where = leaf.domain === null ? "" : `, domain ${leaf.domain}`;
      return `leaf node: ${leaf.name ?? "unnamed"}${where}, account ${names.nameOf(leaf.account)}`;
    }),
  ];
  return `Server ${name}, version ${version}\n${facts.map((line) => `  ${line}\n`).join("")}`;
}

function settingLines(value: unknown, path: string): readonly string[] {
  if (typeof value !== "object" || value === null) return [`${path}: ${value}`];
  if (Array.isArray(value) && value.every((item) => typeof item !== "object")) return [`${path}: ${value.join(", ")}`];
  return Object.entries(value).flatMap(([key, item]) => settingLines(item, path ? `${path}.${key}` : key));
}

/** Lists the files, and what a person has to add to them. */
export function printWrittenConfigs(directory: string, files: readonly WrittenConfig[]): void {
  const rows = files.map(({ name, version, isKept }) => [
    name,
    version || "unknown",
    isKept ? "skipped (a different file already exists)" : "",
  ]);
  const lacks = Map.groupBy(
    files.flatMap(({ name, lacks }) => lacks.map((text) => ({ name, text }))),
    ({ text }) => text,
  );
  const items = [...lacks].map(([text, own]) => `  ${shortCommaList(own.map(({ name }) => name))}: ${text}\n`);
  printText(
    [
      `Configuration for ${countText(files.length, "server")} saved in ${directory}.\n`,
      renderTable(["File", "nats-server", ""], rows),
      ...(items.length > 0 ? [`To do:\n${items.join("")}`] : []),
      "Update any addresses and directories that have changed since the backup.\n" +
        "JetStream encryption keys and default_sentinel are not backed up. If you use them, add them to the server configuration.\n" +
        "Start each server from the output directory with nats-server -c FILE.\n",
    ].join("\n"),
  );
}

/** Names the streams that the system account saw, and that have no backup. */
export function printStreamsWithoutBackup(site: SiteRecord, entries: readonly StreamName[]): void {
  const stored = new Set(entries.map(keyOf));
  for (const [account, streams] of streamsOfSite(site)) {
    const lacking = streams.filter((stream) => !stored.has(keyOf({ account, stream })));
    if (lacking.length === 0) continue;
    printText(`MISSING ${account}: no backup of ${countText(lacking.length, "stream")} (${shortNameList(lacking)})\n`);
  }
}
