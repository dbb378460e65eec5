import type { Command } from "commander";
import { ExitCode, hintOf } from "../../errors.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import type { SetupCheck } from "../../maintenance/check/setup-check.ts";
import type { StoreReport } from "../../maintenance/check/try-store.ts";
import { isStoreUrl } from "../../repository/store/store-kinds.ts";
import { errorJson } from "../../results/error-json.ts";
import { addConnectionOptions } from "../options/connection-options.ts";
import { flagOption } from "../options/flag-option.ts";
import {
  addRepositoryOptions,
  examples,
  openWhole,
  type RepositoryFlags,
  repositoryAddress,
  storeOf,
} from "../options/repository-options.ts";
import { jsonOption } from "../options/shared-options.ts";
import { siteNameOf } from "../options/site-choice.ts";
import { addSiteOptions, checkSiteFlags } from "../options/site-options.ts";
import { printSummary, printText } from "../output/print-text.ts";
import type { Renderer } from "../output/renderer.ts";
import { reportTool, storeReportText } from "../output/store-report.ts";
import { suggest } from "../output/suggest.ts";
import { performCommand } from "../perform-command.ts";

interface Flags extends RepositoryFlags {
  readonly allowEmpty?: boolean;
  readonly thorough?: boolean;
  /** From the configuration file. */
  readonly auditEvents?: boolean;
}

interface Checked {
  readonly checks: readonly SetupCheck[];
  readonly report?: StoreReport | undefined;
}

export function registerRepositoryCheck(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("check")
      .summary("test the connections and permissions that backups need")
      .description(
        "Tests access to the repository and its storage, the NATS connection, the user's permissions and clock skew.\n" +
          "It does not check the stored data. For an integrity check, use `relight verify` or `relight verify --read-data`.",
      ),
  )
    .addOption(flagOption("allowEmpty", "do not fail if the account has no streams"))
    .addOption(flagOption("thorough"))
    .addOption(jsonOption())
    .addHelpText(
      "after",
      `${examples("check -r /backups/nats", "check --context app --account-context billing -r s3://backups/nats")}\n` +
        "Exit codes: 0 all checks passed. Otherwise the first failure sets the code: 10 no repository, 12 wrong password, 14 the\n" +
        "server or storage is unreachable or denied access, 1 any other error.\n",
    );
  addSiteOptions(addConnectionOptions(command)).action(async ({ allowEmpty, thorough, ...flags }: Flags) => {
    await performCommand(command, {
      validate: () => checkSiteFlags(command, { isWhole: true }),
      renderer,
      exitCode: ({ checks }) => checks.find(({ error }) => error)?.error?.exitCode ?? ExitCode.ok,
      call: async (context) => {
        const { openAccounts } = await import("../open-session.ts");
        const { checkSetup } = await import("../../maintenance/check/check-setup.ts");
        const checks: SetupCheck[] = [];
        const setup = {
          address: repositoryAddress(flags),
          openRepository: () => openWhole(flags, { isForBackups: true }),
          openAccounts: () => openAccounts(command, context.signal),
          siteName: siteNameOf(flags),
          allowEmpty,
          auditEvents: flags.auditEvents,
        };
        for await (const check of checkSetup(context, setup)) {
          // A wrong flag or a fault of Relight says nothing about the setup. One account's fault stops no other's check.
          const isSlip = check.error?.exitCode === ExitCode.usage || check.error?.code === "INTERNAL";
          if (isSlip && check.account === undefined) throw check.error;
          checks.push(check);
          context.onEvent(check);
        }
        // The trials would make the directory that a mistyped path names.
        const isMissing = !isStoreUrl(setup.address) && checks[0]?.error?.code === "REPOSITORY_NOT_FOUND";
        if (!thorough || isMissing) return { checks };
        const { tryStore } = await import("../../maintenance/check/try-store.ts");
        const { report, error } = await tryStore(context, setup.address, (repository) =>
          // With short pages, the trials' listings need several.
          storeOf({ ...flags, repository }, { pageSize: 2 }),
        );
        const check = {
          name: "conformance",
          text: error?.message ?? "the storage passed all compatibility tests",
          error,
        } as const;
        context.onEvent(check);
        return { checks: [...checks, check], report };
      },
    });
  });
}

const renderer: Renderer<Checked, SetupCheck> = {
  eventText({ name, text, warning, error }) {
    const passedLabel = warning ? "NOTE  " : "ok    ";
    printText(`${error ? "FAILED" : passedLabel}  ${name}: ${text}\n`);
    if (error || warning) printText(`        ${error ? suggest(hintOf(error)) : warning}\n`);
  },
  text({ checks, report }) {
    if (report) printText(storeReportText(report));
    const hasRepository = checks.some(({ name, error }) => name === "repository" && !error);
    if (hasRepository) {
      printText(suggest(hintWith`Stored data was not checked. To check it, run: ${suggested`relight verify`}\n`));
    }
  },
  json({ checks: results, report }, exitCode) {
    const checks = results.map(({ name, text, warning, error }) => {
      return { name, ok: error === undefined, text, warning, error: error && errorJson(error) };
    });
    printSummary("check", exitCode, { checks, store_report: report && { tool: reportTool(), ...report } });
  },
};
