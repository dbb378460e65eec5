import type { Command } from "commander";
import { RelightError } from "../../errors.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { listOwnFiles, readOwnFile } from "../../system/own-files.ts";
import { printText } from "../output/print-text.ts";

export function registerSchema(program: Command): void {
  program
    .command("schema")
    .summary("print a JSON Schema")
    .description(
      "Prints the JSON Schema of a command's --json output or of the configuration file. Without a name, lists the schemas.",
    )
    .argument("[name]", "schema name, e.g. status.json")
    .addHelpText("after", "\nExamples:\n  relight schema\n  relight schema agent.json > agent.schema.json\n")
    .action((wanted: string | undefined) => {
      const names = listOwnFiles("schemas");
      if (wanted === undefined) return printText(`${names.join("\n")}\n`);
      const name = names.find((one) => [wanted, `${wanted}.json`].includes(one) || wanted === `schemas/${one}`);
      if (name === undefined) {
        throw new RelightError("USAGE", `unknown schema "${wanted}"`, {
          hint: hintWith`List the schemas: ${suggested`relight schema`}`,
        });
      }
      process.stdout.write(readOwnFile(`schemas/${name}`));
    });
}
