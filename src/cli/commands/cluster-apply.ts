import type { Command } from "commander";
import { recoveryCommand } from "../../cluster/advice/advice.ts";
import type { ApplyStart } from "../../cluster/apply/apply-recovery.ts";
import type { RecoveryEvent, RecoveryOutcome } from "../../cluster/apply/recovery-request.ts";
import type { PlanStep } from "../../cluster/plan/cluster-plan.ts";
import { ExitCode, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { forAccount } from "../../hints/suggested-commands.ts";
import { flagsOfRecoveries } from "../../restore/plan/choices.ts";
import { type CompleteCommand, isEmptyReport } from "../../restore/plan/loss-report.ts";
import { recoveryOutcomeJson } from "../../results/cluster-plan-json.ts";
import { addChoiceOptions, choicesIn } from "../options/choice-options.ts";
import { addClusterOptions, addLedgerOptions } from "../options/connection-options.ts";
import { flagOption } from "../options/flag-option.ts";
import { whereaboutsOfAccounts } from "../options/hint-args.ts";
import {
  addRecoveryOptions,
  openRecoverySources,
  operatorWords,
  type RecoveryFlags,
} from "../options/recovery-options.ts";
import { dryRunOption, jsonOption, progressOption, yesOption } from "../options/shared-options.ts";
import { addSiteOptions, usesSite } from "../options/site-options.ts";
import { printLossSummary } from "../output/loss-summary.ts";
import { otherRestores } from "../output/other-restores.ts";
import { printJson, printMessage, printText, useColor } from "../output/print-text.ts";
import type { StreamNote } from "../output/restore-remarks.ts";
import { suggest } from "../output/suggest.ts";
import { performCommand } from "../perform-command.ts";
import { redraws } from "../run-command.ts";
import { tool } from "../version.ts";
import { showClusterPlan } from "./cluster-plan.ts";

interface ApplyFlags extends RecoveryFlags {
  readonly yes?: boolean;
  readonly audit?: string | undefined;
  readonly wait: number;
  readonly dryRun?: boolean;
  readonly progress: boolean;
}

export function registerClusterApply(parent: Command): void {
  const command = parent
    .command("apply [plan]")
    .summary("recover a cluster, verifying each step")
    .description(
      "Recover a cluster. Relight creates a plan like `relight cluster plan`, runs the next step, verifies the " +
        "result, and repeats until no automatic steps remain. If a step for a stream fails, the steps that depend on " +
        "it are skipped. Any other failure stops the recovery.\n\nPass a plan file from `cluster plan --json` to " +
        "run only the steps in that file. It is safe to interrupt the command. Rerun it to resume.",
    );
  addChoiceOptions(addLedgerOptions(addRecoveryOptions(command), { required: true }), flagsOfRecoveries)
    .addOption(yesOption("skip the confirmation prompt for irreversible steps"))
    .addOption(dryRunOption("show the plan without applying it"))
    .addOption(flagOption("audit"))
    .addOption(flagOption("wait"))
    .addOption(progressOption("print log lines instead of a live progress line"))
    .addOption(jsonOption("print the result as JSON (schemas/cluster-recovery.json)"))
    .addHelpText(
      "after",
      "\nExamples:\n" +
        "  relight cluster apply --system-context sys --gone n3 -r /backups/nats\n" +
        "  relight cluster apply --system-context sys --gone n3 --backups ./all\n" +
        "  relight cluster apply --all-accounts --system-creds sys.creds \\\n" +
        "    --signing-keys ./keys --gone n3 -r /backups/nats\n" +
        "  relight cluster apply --context orders --account-context shop \\\n" +
        "    --system-context sys --gone n3 --backups ./orders ./shop\n" +
        "  relight cluster apply plan.json --system-context sys --gone n3\n" +
        otherRestores("cluster apply") +
        "\nExit codes: 0 success or nothing to do, 1 a step failed, 3 manual action required, 11 another\n" +
        "recovery is running, 130 cancelled.\n",
    );
  addSiteOptions(addClusterOptions(command)).action((path: string | undefined, flags: ApplyFlags) =>
    flags.dryRun && path === undefined
      ? showClusterPlan(command, { ...flags, explain: true })
      : apply(command, path, flags),
  );
}

async function apply(command: Command, path: string | undefined, flags: ApplyFlags): Promise<void> {
  const { planPrinter, RecoveryProgress } = await import("../output/recovery-progress.ts");
  const { printAccepted } = await import("../output/cluster-advice.ts");
  const { acceptStream } = await import("../../cluster/state/ledger.ts");
  const complete: CompleteCommand = (one, account) => forAccount(one, whereaboutsOfAccounts(command), account);
  let ledgerBeforeAccept: ApplyStart["ledger"];
  const announced: StreamNote[] = [];
  let printPlan: ReturnType<typeof planPrinter> | undefined;
  await performCommand<RecoveryOutcome, ApplyStart | Extract<RecoveryEvent, { kind: "planned" }>>(command, {
    validate: () => validate(flags),
    call: async ({ signal, use, onEvent }) => {
      const { applyRecovery } = await import("../../cluster/apply/apply-recovery.ts");
      const { confirmStep } = await import("../confirm.ts");
      const { readPlanFile } = await import("../read-plan-file.ts");
      const plan = path === undefined ? undefined : await readPlanFile(path);
      using progress = new RecoveryProgress(process.stderr, redraws(flags));
      const confirm = (step: PlanStep): Promise<boolean> => {
        progress.clear();
        return confirmStep(step, signal);
      };
      return await applyRecovery(
        {
          words: operatorWords(flags),
          ...(await openRecoverySources({ command, signal, use }, flags)),
          accept: flags.accept ?? [],
          ledger: flags.ledger,
          choices: choicesIn(flags, flagsOfRecoveries),
          maxWaitMs: flags.wait,
          tool,
          audit: flags.audit,
          only: plan && new Set(plan.steps.map(({ id }) => id)),
          confirm: flags.yes ? undefined : confirm,
        },
        {
          signal,
          onStart: (start) => {
            for (const text of start.refused) printMessage(`relight: skipping backup: ${text}\n`);
            onEvent(start);
          },
          onEvent: (event) => {
            if (event.kind === "planned") onEvent(event);
            if (event.kind === "warning" && event.note) announced.push(event.note);
            progress.take(event);
          },
        },
      );
    },
    exitCode: ({ status }) => exitCodes[status],
    renderer: {
      eventText: (event) => {
        if ("plan" in event) {
          // The recovery writes the accepted losses to the ledger just before its first plan.
          printAccepted(ledgerBeforeAccept, flags.accept);
          ledgerBeforeAccept = undefined;
          return printPlan?.(event.plan, event.missing);
        }
        ledgerBeforeAccept = event.ledger;
        const ledger =
          event.ledger && (flags.accept ?? []).reduce((known, key) => acceptStream(known, key), event.ledger);
        printPlan = planPrinter({ ...event, ledger }, useColor(), flags.explain);
      },
      text: (outcome) => printOutcome(outcome, flags, usesSite(command), complete, announced),
      json: (outcome) => printJson(recoveryOutcomeJson(outcome, complete)),
    },
  });
}

function validate({ dryRun, yes }: ApplyFlags): void {
  if (dryRun) {
    throw new RelightError("USAGE", `${Flag.dryRun} cannot be used with a plan file`, {
      hint: `Omit either ${Flag.dryRun} or the plan file.`,
    });
  }
  if (yes || process.stdin.isTTY) return;
  throw new RelightError("USAGE", "irreversible steps require confirmation, but stdin is not a terminal", {
    hint: `Review the plan with ${Flag.dryRun}, then rerun with ${Flag.yes}.`,
  });
}

async function printOutcome(
  outcome: RecoveryOutcome,
  flags: ApplyFlags,
  isSite: boolean,
  complete: CompleteCommand,
  announced: readonly StreamNote[],
): Promise<void> {
  const { renderRecovery, withAccounts } = await import("../output/recovery-report.ts");
  printText(suggest(renderRecovery(outcome, useColor(), announced)));
  const missing = [...new Set(outcome.left.flatMap(({ account = [] }) => account))];
  // With --all-accounts the plan says what each of them lacks.
  if (missing.length > 0 && !isSite) printText(`Next: ${withAccounts(process.argv.slice(2), missing)}\n`);
  else if (outcome.status === "left") {
    const plan = recoveryCommand("plan", { words: operatorWords(flags), accept: [] });
    printText(`Show the remaining steps: ${suggest([plan])}\n`);
  }
  if (!isEmptyReport(outcome.lossReport)) printLossSummary(outcome.lossReport, complete);
}

const exitCodes: Readonly<Record<RecoveryOutcome["status"], ExitCode>> = {
  whole: ExitCode.ok,
  recovered: ExitCode.ok,
  left: ExitCode.incomplete,
  failed: ExitCode.failed,
  cancelled: ExitCode.cancelled,
};
