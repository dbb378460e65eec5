import type { Command } from "commander";
import { isRelightError, RelightError } from "../errors.ts";
import { hintWith } from "../hints/hint.ts";
import { suggested } from "../hints/shell-command.ts";
import { fixedTime } from "./options/moments.ts";
import { typedWords } from "./options/restore-command.ts";

/** For `catch` in a restore or an undo. Gives the error of `refuseForeignStreams` the command that names the account. */
export function suggestingAccountPrefix(command: Command): (error: unknown) => never {
  return (error) => {
    if (!isRelightError(error, "ACCOUNT_MISMATCH") || !Array.isArray(error.context.streams)) throw error;
    const { code, message, context } = error;
    const snapshot = command.name() === "restore" ? command.args.slice(0, 1).map(fixedTime) : [];
    const again = suggested`relight ${command.name()} ${snapshot} ${context.streams as string[]} ${{ typed: typedWords() }}`;
    throw new RelightError(code, message, {
      context,
      hint: hintWith`Nothing was changed. Check the context or credentials. To restore into the connected account anyway, run: ${again}`,
    });
  };
}
