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
 * Finds the commands of a hint that is only text, as in stored alarms, reports and plans, whose formats are released.
 * They get no role, so no view offers one as the way to recover or accept a loss. Pure.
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
  const dashes = words.includes("--") ? words.indexOf("--") : words.length;
  // The commands of a repository name a stream as ACCOUNT/STREAM, before their flags.
  const key = words.find((one) => one.startsWith("-") || one.includes("/"));
  const [, account] = words[1] === "stream" ? [] : (/^(?!-)["']?(.*?)\//s.exec(key ?? "") ?? []);
  return { words: words.slice(0, dashes), behind: words.slice(dashes + 1), ...(account && { account }) };
}
