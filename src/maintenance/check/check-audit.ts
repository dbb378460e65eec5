import { auditSubject, hasOwnAudit } from "../../jetstream/advisory-subjects.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { type LeafFinding, LeafProbe } from "../../jetstream/leaf-probe.ts";
import { refusedSubject } from "../../jetstream/permission-denied.ts";
import { allowCounting, leafRisk, purgeDetectionOff } from "../../jetstream/purge-detection-text.ts";
import { systemClock } from "../../system/clock.ts";
import { endsWithin } from "../../system/ends-within.ts";
import { shortNameList } from "../../text/text.ts";
import type { CheckResult } from "./setup-check.ts";

/** Why purge detection is on or off in an account. */
export type PurgeDetection = LeafFinding | "forced" | "forced-at-risk" | "disabled" | "denied" | "imported";

const quietMs = 500;

/** `setting`: that of `audit_events`. Undefined if the server did not respond, which other checks report. Never throws. */
export async function findPurgeDetection(
  api: JetStreamApi,
  setting: boolean | undefined,
): Promise<PurgeDetection | undefined> {
  if (setting === false) return "disabled";
  if (!hasOwnAudit(api.prefix)) return "imported";
  const finding = await new LeafProbe(api, systemClock).probe(quietMs);
  if (finding === undefined) return undefined;
  const isAtRisk = finding === "linked" || finding === "suspected";
  // Testing the permission means subscribing, which is as dangerous here as in the agent.
  if (isAtRisk && !setting) return finding;
  if (await isAuditDenied(api)) return "denied";
  if (!setting) return finding;
  return isAtRisk ? "forced-at-risk" : "forced";
}

async function isAuditDenied({ connection, timeoutMs }: JetStreamApi): Promise<boolean> {
  if (connection.isClosed()) return false;
  let isDenied = false;
  const subscription = connection.subscribe(auditSubject, {
    callback: (error) => {
      isDenied ||= error !== null && refusedSubject(error.message) !== undefined;
    },
  });
  await endsWithin(connection.flush(), timeoutMs).catch(() => {});
  subscription.unsubscribe();
  return isDenied;
}

/** One result for all accounts in that state. `accounts`: empty if there is no need to name them. Pure. */
export function describePurgeDetection(detection: PurgeDetection, accounts: readonly string[]): CheckResult {
  const where = accounts.length > 0 ? ` in ${shortNameList(accounts)}` : "";
  const name = "purges";
  switch (detection) {
    case "none":
      return { name, text: `purge detection is on${where}: no leaf node connections` };
    case "unknown":
      return {
        name,
        text: `purge detection is on${where}: found no sign of leaf node connections, but cannot count them`,
        warning: `${leafRisk} ${allowCounting}`,
      };
    case "forced":
      return { name, text: `purge detection is on${where}: audit_events is true` };
    case "forced-at-risk":
      return {
        name,
        text: `purge detection is on${where}: audit_events is true, although leaf nodes are in use`,
        warning: `${leafRisk} To avoid that risk, remove \`audit_events: true\` from the configuration file.`,
      };
    case "linked":
    case "suspected": {
      const { message, hint } = purgeDetectionOff(detection, where);
      return { name, text: message, warning: hint };
    }
    case "disabled":
      return { name, text: "purge detection is off: audit_events is false" };
    case "imported":
      return { name, text: `purge detection is off${where}: an imported JetStream API has no audit events` };
    case "denied":
      return {
        name: "permissions",
        text: `cannot detect work queue purges${where}, because the user is not allowed to subscribe to audit events`,
        warning: `Allow the backup user to subscribe to "${auditSubject}".`,
      };
  }
}
