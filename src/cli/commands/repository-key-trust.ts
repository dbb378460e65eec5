import type { Command } from "commander";
import { examples } from "../options/repository-options.ts";
import { dryRunOption, jsonOption } from "../options/shared-options.ts";
import { printSummary, printText } from "../output/print-text.ts";
import { performCommand } from "../perform-command.ts";
import type { DryRunFlags } from "../run-command.ts";

export function registerKeyTrust(key: Command): void {
  const command = key
    .command("trust <code>")
    .summary("allow this host to write to a repository that was replaced")
    .description(
      "A host refuses to write messages to a repository that has replaced the one it last wrote to. If the change is\n" +
        "intended, pass the code from that error. Run this command on the same host and as the same user as the backups.\n" +
        "A running agent resumes without a restart.",
    )
    .addOption(dryRunOption("check the code without trusting the repository"))
    .addOption(jsonOption())
    .addHelpText("after", examples("key trust 6f1d0c9a4be27358d1a07c4e92b3f5e8"));
  command.action((code: string, { dryRun = false }: DryRunFlags) =>
    performCommand(command, {
      call: async () => {
        const { confirmRepository } = await import("../../repository/location-trust.ts");
        return await confirmRepository(code, { dryRun });
      },
      renderer: {
        text: (location) => printText(`${dryRun ? "Would trust" : "Trusted"} the new repository ${location}\n`),
        json: (repository, exitCode) => printSummary("key trust", exitCode, { dry_run: dryRun, repository }),
      },
    }),
  );
}
