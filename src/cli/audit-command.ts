import { ExitCode, type RelightError } from "../errors.ts";
import type { OperationKind } from "../repository/history/history-record.ts";
import { actAs, recordOperation } from "../repository/history/operation.ts";
import { warnOnce } from "./output/print-text.ts";

/** Each of these commands is one entry, however many jobs it runs. Its result is the verdict that the operator saw. */
const kindsOfCommands: Readonly<Record<string, OperationKind>> = {
  restore: "restore",
  "stream restore": "restore",
  "account restore": "restore",
  undo: "undo",
  "cluster apply": "recovery",
  export: "export",
  "export-dir": "export",
};

/** Attributes the changes of a command to the command line in the audit log. */
export function auditCommand(name: string, work: () => Promise<ExitCode>): Promise<ExitCode> {
  const kind = kindsOfCommands[name];
  const onUnrecorded = ({ message }: RelightError): void => warnOnce(`failed to write the audit log: ${message}`);
  // A restore has its own warning for a repository that it cannot write to.
  const hasOwnWarning = kind !== undefined && kind !== "export";
  return actAs({ via: "cli", onUnrecorded: hasOwnWarning ? undefined : onUnrecorded }, () => {
    if (kind === undefined) return work();
    return recordOperation({ kind }, async (operation) => {
      const exitCode = await work();
      if (exitCode === ExitCode.incomplete) operation.markIncomplete();
      else if (exitCode !== ExitCode.ok) operation.fail();
      return exitCode;
    });
  });
}
