import type { Command } from "commander";
import { ExitCode } from "../../errors.ts";
import type { SetupCheck } from "../../maintenance/check/check-setup.ts";
import { errorJson } from "../../results/error-json.ts";
import { addConnectionOptions } from "../options/connection-options.ts";
import {
  addRepositoryOptions,
  examples,
  openRepository,
  type RepositoryFlags,
  repositoryAddress,
} from "../options/repository-options.ts";
import { addSiteOptions, checkSiteFlags, usesSite } from "../options/site-options.ts";
import { printSummary, printText } from "../output/print-text.ts";
import { suggest } from "../output/suggest.ts";
import { runCommand } from "../run-command.ts";

interface Flags extends RepositoryFlags {
  readonly allowEmpty?: boolean;
  readonly json?: boolean;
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
    .option("--json", "one JSON document on stdout")
    .addHelpText(
      "after",
      `${examples("check -r /backups/nats", "check --context app --account-context billing -r s3://backups/nats")}\n` +
        "Exit codes: 0 all checks passed. Otherwise the first failure decides: 10 no repository, 12 wrong password, 14 the\n" +
        "server or the store cannot be reached or refuses something, 1 anything else.\n",
    );
  addSiteOptions(addConnectionOptions(command)).action(async ({ json, allowEmpty, ...flags }: Flags) => {
    await runCommand(command, { validate: () => checkSiteFlags(command, { isWhole: true }) }, async ({ signal }) => {
      const { openAccountSessions } = await import("../open-session.ts");
      const { checkSetup } = await import("../../maintenance/check/check-setup.ts");
      const checks: SetupCheck[] = [];
      const setup = {
        address: repositoryAddress(flags),
        openRepository: () => openRepository(flags),
        openAccounts: async () => {
          if (!usesSite(command)) return await openAccountSessions(command, signal);
          await using site = await (await import("../open-site.ts")).openSite(command, signal);
          return await (await import("../../maintenance/check/site-setup.ts")).openForCheck(site, signal);
        },
        allowEmpty,
        signal,
      };
      for await (const check of checkSetup(setup)) {
        checks.push(check);
        const { name, text, error } = check;
        if (!json) printText(`${error ? "FAILED" : "ok    "}  ${name}: ${text}\n`);
        if (!json && error) printText(`        ${suggest(error.hint)}\n`);
      }
      const exitCode = checks.find(({ error }) => error)?.error?.exitCode ?? ExitCode.ok;
      if (json) {
        const results = checks.map(({ name, text, error }) => {
          return { name, ok: error === undefined, text, error: error && errorJson(error) };
        });
        printSummary("check", exitCode, { checks: results });
      }
      return exitCode;
    });
  });
}
