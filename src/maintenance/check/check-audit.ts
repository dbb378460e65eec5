import { auditSubject, hasOwnAudit } from "../../jetstream/advisory-subjects.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { refusedSubject } from "../../jetstream/permission-denied.ts";
import { endsWithin } from "../../system/ends-within.ts";
import { shortNameList } from "../../text/text.ts";
import type { CheckResult } from "./setup-check.ts";

/** Whether the server refuses the subscription to audit events. Never throws: other checks report a lost connection. */
export async function isAuditDenied({ connection, prefix, timeoutMs }: JetStreamApi): Promise<boolean> {
  if (!hasOwnAudit(prefix) || connection.isClosed()) return false;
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

/** One warning for all accounts. `accounts`: empty if there is no need to name them. */
export function auditWarning(accounts: readonly string[]): CheckResult {
  const where = accounts.length > 0 ? ` in ${shortNameList(accounts)}` : "";
  return {
    name: "permissions",
    text: `cannot detect work queue purges${where}, because the user is not allowed to subscribe to audit events`,
    warning: `Allow the backup user to subscribe to "${auditSubject}".`,
  };
}
