import { clientText } from "../../repository/snapshots/loss-record.ts";
import { sum } from "../../system/sum.ts";
import { countText, shortNameList } from "../../text/text.ts";
import type { Alarm } from "./alarm.ts";

type IncidentAlarm = Pick<Alarm, "code" | "audit" | "account" | "accountName" | "stream" | "unreachableAccount"> &
  Partial<Pick<Alarm, "kind">>;

/** "319 streams disappeared: A, B, C and 316 more". Pure, and it runs in the browser too. */
export function incidentText(alarms: readonly IncidentAlarm[]): string {
  // The account $G says nothing: it is a server's only one.
  const names = alarms.map(({ account, accountName = account, stream }) =>
    `${accountName}/${stream}`.replace(/^\$G\//, ""),
  );
  const sorted = [...new Set(names)].sort();
  return `${countText(sorted.length, "stream")} ${whatHappened(alarms)}: ${shortNameList(sorted, 3)}`;
}

/** "2 losses, 700 messages in total", of one stream's loss alarms. Only audit events count messages. Pure. */
export function repeatedLossText(losses: readonly Pick<Alarm, "audit">[]): string {
  const counts = losses.flatMap(({ audit }) => audit?.messages ?? []);
  const bound = counts.length < losses.length ? "at least " : "";
  const total = counts.length > 0 ? `, ${bound}${countText(sum(counts), "message")} in total` : "";
  return `${losses.length} losses${total}`;
}

function whatHappened(alarms: readonly IncidentAlarm[]): string {
  if (alarms.every(({ kind }) => kind === "consumer")) return "have consumers that skip messages";
  if (alarms.every(({ kind }) => kind === "set-aside")) return "may lack the messages of set-aside snapshots";
  if (alarms.every(({ unreachableAccount }) => unreachableAccount)) return "can no longer be reached";
  const requests = new Set(
    alarms.map(
      ({ audit }) => audit && `were ${audit.kind === "purge" ? "purged" : "deleted"}${clientText(audit.client)}`,
    ),
  );
  const [request] = requests;
  if (request !== undefined && requests.size === 1) return request;
  if (alarms.every(({ code }) => code === "vanished")) return "disappeared";
  if (alarms.every(({ code }) => code === "tail")) return "were restored without their older messages";
  const [client, ...otherClients] = new Set(alarms.flatMap(({ audit }) => (audit ? clientText(audit.client) : [])));
  return client && otherClients.length === 0 ? `lost data after requests${client}` : "lost data";
}
