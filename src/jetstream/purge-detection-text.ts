import { statisticsSubject } from "./advisory-subjects.ts";

export const leafRisk = "An audit event larger than max_payload can close a leaf node connection.";

export const allowCounting = `Allow the backup user to publish to "${statisticsSubject}", so that Relight can count leaf node connections.`;

const consequence = "Purging a work queue or an interest stream will not raise an alarm.";

/** Why purge detection is off by default, and what to do about it. `where`: " in account APP", or empty. */
export function purgeDetectionOff(
  finding: "linked" | "suspected",
  where: string,
): { readonly message: string; readonly hint: string } {
  const off = `purge detection is off${where}`;
  if (finding === "suspected") {
    const message = `${off}: the server is set up for leaf nodes, and Relight cannot count their connections`;
    return { message, hint: `${leafRisk} ${consequence} ${allowCounting}` };
  }
  const force = "To accept the risk, set `audit_events: true` in the configuration file.";
  return { message: `${off}: found a leaf node connection`, hint: `${leafRisk} ${consequence} ${force}` };
}
