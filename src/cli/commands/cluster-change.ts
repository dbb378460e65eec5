import type { Command } from "commander";
import type { ClusterSession } from "../../cluster/apply/cluster-session.ts";
import type { RecoveryOptions } from "../../cluster/apply/recovery-request.ts";
import type { ChangeOutcome } from "../../cluster/change/change-outcome.ts";
import type { LedgerChoice } from "../../cluster/ledger/open-ledger.ts";
import type { PlanStep } from "../../cluster/plan/cluster-plan.ts";
import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { changeOutcomeJson } from "../../results/cluster-plan-json.ts";
import { addLedgerOptions } from "../options/connection-options.ts";
import { flagOption } from "../options/flag-option.ts";
import { jsonOption, progressOption } from "../options/shared-options.ts";
import { printJson, printText, useColor } from "../output/print-text.ts";
import type { CommandContext } from "../perform-command.ts";
import { performCommand } from "../perform-command.ts";
import { connectCluster, redraws } from "../run-command.ts";

/** The flags of every command that changes a Raft group. */
export interface ChangeFlags {
  readonly force?: string;
  readonly yes?: boolean;
  readonly dryRun?: boolean | undefined;
  readonly progress: boolean;
  readonly json?: boolean;
  readonly ledger?: LedgerChoice;
  readonly audit?: string | undefined;
}

/** How one of these commands differs from the others. */
export interface ChangeCommand<Connection> {
  /** The server's name, which `--force` must repeat; undefined when the command has no such flag. */
  readonly server: string | undefined;
  /** The action that needs confirmation: "removing a server"; undefined when it does not ask. */
  readonly asksBefore: string | undefined;
  /** The action that a standalone server does not support: "remove a peer". */
  readonly noCluster: string;
  /** Takes the connection that the change needs. Throws when it is missing. */
  readonly connection: (session: ClusterSession) => Connection;
  readonly change: (run: ChangeRun<Connection>) => Promise<ChangeOutcome>;
}

/** What a change is done with. */
export interface ChangeRun<Connection> {
  readonly connection: Connection;
  readonly session: ClusterSession;
  /** The part that all requests share. */
  readonly request: {
    readonly ledger: string;
    readonly force: boolean;
    readonly dryRun: boolean;
    readonly audit?: string | undefined;
  };
  /** Asks the user; undefined when nobody is to be asked. */
  readonly confirm: ((step: PlanStep) => Promise<boolean>) | undefined;
  readonly options: RecoveryOptions;
}

/** Adds the options that come last in all of these commands. */
export function addChangeOutputOptions(command: Command): Command {
  command
    .addOption(progressOption("print log lines instead of a live progress line"))
    .addOption(jsonOption("print the result as JSON (schemas/cluster-change.json)"));
  return addLedgerOptions(command, { required: true }).addOption(flagOption("audit"));
}

/** Checks the flags, connects, makes one change and reports it. */
export async function performChange<Connection>(
  command: Command,
  flags: ChangeFlags,
  { server, asksBefore, noCluster, connection, change }: ChangeCommand<Connection>,
): Promise<void> {
  const asks = asksBefore !== undefined && !flags.yes && !flags.dryRun && flags.force === undefined;
  const validate = (): void => {
    if (flags.force !== undefined && server !== undefined && flags.force !== server) {
      throw new RelightError("USAGE", `${Flag.force} must match the server name: ${shellCommand`--force ${server}`}`);
    }
    if (!asks || process.stdin.isTTY) return;
    throw new RelightError("USAGE", `${asksBefore} requires confirmation, but stdin is not a terminal`, {
      hint: `Preview the change with ${Flag.dryRun}, then rerun with ${Flag.yes}.`,
    });
  };
  const { changeExitCode, renderChange } = await import("../output/change-report.ts");
  const call = async ({ signal, use }: CommandContext): Promise<ChangeOutcome> => {
    const { checkLedger, openLedger } = await import("../../cluster/ledger/open-ledger.ts");
    const { confirmStep } = await import("../confirm.ts");

    const { RecoveryProgress } = await import("../output/recovery-progress.ts");
    await checkLedger(flags.ledger);
    const session = use(await connectCluster(command, signal));
    const needed = connection(session);
    const { path } = await openLedger(flags.ledger, session.system ?? session.account?.connection);
    if (path === null) throw new RelightError("USAGE", `cannot ${noCluster}: the server is not part of a cluster`);
    using progress = new RecoveryProgress(process.stderr, redraws(flags));
    return await change({
      connection: needed,
      session,
      request: {
        ledger: path,
        force: flags.force !== undefined,
        dryRun: flags.dryRun ?? false,
        audit: flags.audit,
      },
      confirm: asks ? (step) => confirmStep(step, signal) : undefined,
      options: { signal, onEvent: (event) => progress.take(event) },
    });
  };
  await performCommand(command, {
    validate,
    call,
    exitCode: changeExitCode,
    renderer: {
      text: (outcome) => printText(renderChange(outcome, useColor())),
      json: (outcome) => printJson(changeOutcomeJson(outcome)),
    },
  });
}
