import type { Hint } from "./hint.ts";
import type { SuggestedCommand } from "./shell-command.ts";

const character = String.raw`(?:'[^']*'|"[^"]*"|\\.|[^\s'"\\\x60])`;
const word = new RegExp(`${character}+`, "g");
/** A command follows a colon or a backtick, or stands on an indented line. It ends with its sentence. */
const command = new RegExp(
  String.raw`(?<=: |\x60|^ {2,})(relight(?: ${character}+?)+?)(?=\x60|$|[.,;](?: (?!-)|$)(?<!\.\.\. ?))`,
  "gm",
);

/** The commands that a text tells its reader to type. */
export const commandsIn = (text: string): readonly string[] => text.match(command) ?? [];

/**
 * Finds the commands of a hint that is only text. Stored reports, plans and findings hold their hints that way, and
 * their formats are released. Pure.
 */
export function readHint(text: string): Hint {
  return text.split(command).map((part, at, parts) => {
    if (at % 2 === 0) return part;
    // Between backticks, a command is spoken of and not suggested, unless something follows its name.
    const isMention = parts[at - 1]?.endsWith("`") && mention.test(part);
    return isMention ? part : readCommand(part);
  });
}

const mention = /^relight (?:cluster .*|(?:(?:key|drill|stream) )?[a-z]+)$/;

function readCommand(text: string): SuggestedCommand {
  const words: readonly string[] = text.match(word) ?? [];
  const dashes = words.indexOf("--");
  return dashes < 0 ? { words, behind: [] } : { words: words.slice(0, dashes), behind: words.slice(dashes + 1) };
}
