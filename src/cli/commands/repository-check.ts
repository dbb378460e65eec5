import type { Command } from "commander";
import { ExitCode } from "../../errors.ts";
import type { SetupCheck } from "../../maintenance/check/setup-check.ts";
import { errorJson } from "../../results/error-json.ts";
import { addConnectionOptions } from "../options/connection-options.ts";
import {
  addRepositoryOptions,
  examples,
  openRepository,
  type RepositoryFlags,
  repositoryAddress,
} from "../options/repository-options.ts";
import { jsonOption } from "../options/shared-options.ts";
import { addSiteOptions, checkSiteFlags } from "../options/site-options.ts";
import { printSummary, printText } from "../output/print-text.ts";
import type { Renderer } from "../output/renderer.ts";
import { suggest } from "../output/suggest.ts";
import { performCommand } from "../perform-command.ts";

interface Flags extends RepositoryFlags {
  readonly allowEmpty?: boolean;
}

export function registerRepositoryCheck(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("check")
      .summary("find out whether a backup would work")
      .description(
        "Tests everything a backup needs: the repository, its key and its store, the server, the user's permissions, and the clocks.\n" +
          "It reads no messages and changes nothing. To check existing backups, use relight verify.",
      ),
  )
    .option("--allow-empty", "accept an account without streams")
    .addOption(jsonOption())
    .addHelpText(
      "after",
      `${examples("check -r /backups/nats", "check --context app --account-context billing -r s3://backups/nats")}\n` +
        "Exit codes: 0 all checks passed. Otherwise the first failure decides: 10 no repository, 12 wrong password, 14 the\n" +
        "server or the store cannot be reached or refuses something, 1 anything else.\n",
    );
  addSiteOptions(addConnectionOptions(command)).action(async ({ allowEmpty, ...flags }: Flags) => {
    await performCommand(command, {
      validate: () => checkSiteFlags(command, { isWhole: true }),
      renderer,
      exitCode: (checks) => checks.find(({ error }) => error)?.error?.exitCode ?? ExitCode.ok,
      call: async (context) => {
        const { openAccounts } = await import("../open-session.ts");
        const { checkSetup } = await import("../../maintenance/check/check-setup.ts");
        const checks: SetupCheck[] = [];
        const setup = {
          address: repositoryAddress(flags),
          openRepository: () => openRepository(flags),
          openAccounts: () => openAccounts(command, context.signal),
          allowEmpty,
        };
        for await (const check of checkSetup(context, setup)) {
          // A wrong flag or a fault of Relight says nothing about the setup.
          if (check.error?.exitCode === ExitCode.usage || check.error?.code === "INTERNAL") throw check.error;
          checks.push(check);
          context.onEvent(check);
        }
        return checks;
      },
    });
  });
}

const renderer: Renderer<readonly SetupCheck[], SetupCheck> = {
  eventText({ name, text, error }) {
    printText(`${error ? "FAILED" : "ok    "}  ${name}: ${text}\n`);
    if (error) printText(`        ${suggest(error.hint)}\n`);
  },
  json(results, exitCode) {
    const checks = results.map(({ name, text, error }) => {
      return { name, ok: error === undefined, text, error: error && errorJson(error) };
    });
    printSummary("check", exitCode, { checks });
  },
};
