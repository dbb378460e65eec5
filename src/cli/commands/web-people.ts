import type { Command } from "commander";
import { ExitCode, RelightError } from "../../errors.ts";
import { askSecret } from "../ask-secret.ts";
import { addRepositoryOptions, examples, openRepository, type RepositoryFlags } from "../options/repository-options.ts";
import { printSummary, printText } from "../output/print-text.ts";
import { renderTable } from "../output/table.ts";
import { runCommand } from "../run-command.ts";

export function registerUser(parent: Command): void {
  const command = parent
    .command("user")
    .argument("<name>")
    .summary("make a user of the page")
    .description(
      "Asks for a password, and prints a line for a file of users, in which there is only a hash of it. Pass the file to `relight web --sign-in`.",
    )
    .option("--json", "one JSON document on stdout")
    .addHelpText("after", examples("web user alice >> users"));
  command.action(async (name: string) => {
    await runCommand(command, {}, async () => {
      const { userLine } = await import("../../web/server/access/passwords.ts");
      const variable = "RELIGHT_USER_PASSWORD";
      const given = process.env[variable];
      if (given === undefined && !process.stdin.isTTY) {
        throw new RelightError("USAGE", "there is no terminal to ask for a password on", { hint: `Set ${variable}.` });
      }
      const password = given ?? (await askSecret(`Password of ${name}: `, variable));
      const again = given ?? (await askSecret("Repeat the password: ", variable));
      if (password !== again) throw new RelightError("USAGE", "the two passwords differ");
      if (password.length < 8) throw new RelightError("USAGE", "a password needs 8 characters");
      const line = await userLine(name, password);
      if (command.optsWithGlobals().json) printSummary("web user", ExitCode.ok, { user: name, line });
      else process.stdout.write(`${line}\n`);
      return ExitCode.ok;
    });
  });
}

export function registerChanges(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("changes")
      .summary("show who restored or recovered something on the page")
      .description("Shows what people began on the page, and how it ended. The repository keeps that."),
  ).option("--json", "one JSON document on stdout");
  command.addHelpText("after", examples("web changes -r /backups/nats"));
  command.action(async () => {
    // `relight web` has the same options, and takes them first.
    const flags = command.optsWithGlobals<RepositoryFlags & { readonly json?: boolean }>();
    await runCommand(command, { endsWithReader: true }, async () => {
      const { listChanges } = await import("../../web/server/changes/change-log.ts");
      const changes = await listChanges(await openRepository(flags));
      if (flags.json) {
        const documents = changes.map((change) => ({ ...change, time: change.time.toISOString() }));
        printSummary("web changes", ExitCode.ok, { changes: documents });
      } else {
        const rows = changes.map(({ time, user, what, state, text }) => [
          time.toISOString().slice(0, 19).replace("T", " "),
          ...[user, `${what}: ${state}${text === "" ? "" : `: ${text}`}`],
        ]);
        printText(renderTable(["Time (UTC)", "User", "Change"], rows));
      }
      return ExitCode.ok;
    });
  });
}
