import type { Command } from "commander";
import { formatSeconds } from "../../duration.ts";
import { ExitCode } from "../../errors.ts";
import { restoreDrillJson } from "../../results/drill-json.ts";
import { countText, groupDigits } from "../../text.ts";
import { addRepositoryOptions, examples, openRepository, type RepositoryFlags } from "../options/repository-options.ts";
import { printText } from "../output/print-text.ts";
import { renderTable } from "../output/table.ts";
import { printJson, runCommand } from "../run-command.ts";

export function registerDrillVerifyReport(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("verify-report")
      .argument("<signature>", "as the report has it")
      .summary("check the signature of a printed report, and show what it has to say")
      .description(
        "Finds the drill that a signature belongs to, and shows its result, so that it can be compared with the paper. Without the\n" +
          "repository's key nobody can make a signature.",
      ),
  ).option("--json", "the document that the drill itself had with --json");
  command.addHelpText(
    "after",
    `${examples("drill verify-report 5f1c9a02-0d6b7e9c41f2a8835be07c1d94f6a2e3")}\n` +
      "Exit codes: 0 the signature is right, 13 it is wrong or its report is gone, 12 wrong password, 10 no repository.\n",
  );
  command.action(async (signature: string, flags: RepositoryFlags & { readonly json?: boolean }) => {
    await runCommand(command, { endsWithReader: true }, async () => {
      const { signedReport } = await import("../../drill/restore/sign-report.ts");
      const { drillDocument } = await import("../../web/server/documents/drills-document.ts");
      const signed = await signedReport(await openRepository(flags), signature);
      if (flags.json) {
        printJson(restoreDrillJson(signed.report));
        return ExitCode.ok;
      }
      const { at, passed, serverVersion, messages, totalMs, results } = drillDocument(signed);
      const time = `${at.slice(0, 16).replace("T", " ")} UTC`;
      const took = `${formatSeconds(totalMs / 1_000)}, on nats-server ${serverVersion}`;
      printText(
        "The signature is right. The report has to say:\n\n" +
          `${time}: ${passed ? "everything came back" : "not everything came back"}, ` +
          `${countText(results.length, "stream")} with ${countText(messages, "message")} in ${took}\n\n`,
      );
      const rows = results.map((one) => [one.stream, groupDigits(one.messages), one.text]);
      printText(renderTable(["Stream", "Messages", "Compared with the backup"], rows));
      return ExitCode.ok;
    });
  });
}
