import type { Command, Option } from "commander";
import { shellCommand } from "../../hints/shell-command.ts";
import { countText } from "../../text/text.ts";
import { commandPath } from "../command-path.ts";
import { wrapProse } from "./help-format.ts";

/** Most runs of most commands have one of these. */
const common = /^--(?:repository|server|context|system-context|yes|dry-run|json|if-exists)$/;
/** Many commands have these, and few runs. */
const rare = /^--(?:site|to-site|as-of|identity|no-progress|help|(?:to-)?(?:password|limit|s3|azure|gs)-.*)$/;
/** A command with more flags of its own shows only those of its examples. */
const maxOwn = 9;

/** The help of a command, with its examples before its flags. Without `isAll`, it has only the common flags. */
export function commandHelp(command: Command, isAll: boolean, width: number): string {
  const [examples = "", ...notes] = addedHelpText(command).split("\n\n");
  const help = command.createHelp();
  help.prepareContext({ helpWidth: width });
  const all = help.visibleOptions(command);
  const inExamples = new Set(examples.split(/[\s=]/));
  const own = all.filter(
    ({ long = "", helpGroupHeading }) => !helpGroupHeading && !rare.test(long) && !common.test(long),
  );
  const isCommon = (option: Option): boolean =>
    common.test(option.long ?? "") ||
    inExamples.has(option.long ?? "-") ||
    (own.length <= maxOwn && own.includes(option));
  const hidden = isAll || all.length <= maxOwn ? [] : all.filter((option) => !isCommon(option));
  help.visibleOptions = () => all.filter((option) => !hidden.includes(option));
  const [usage, description, ...lists] = help.formatHelp(command, help).trimEnd().split("\n\n");
  const more =
    hidden.length > 0 &&
    `For ${countText(hidden.length, "more flag")}: ${shellCommand`relight help ${commandPath(command).split(" ")} --all`}`;
  return `${wrapProse([usage, description, examples, ...lists, ...notes, more].filter(Boolean).join("\n\n"), width)}\n`;
}

/** What `addHelpText` has added. Commander gives it out only through this event. */
export function addedHelpText(command: Command): string {
  const parts: string[] = [];
  (command as unknown as NodeJS.EventEmitter).emit("afterHelp", { command, write: (text: string) => parts.push(text) });
  return parts.join("").trim();
}
