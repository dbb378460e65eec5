import { type Command, Help, type HelpConfiguration } from "commander";

/** The layout of the help. */
export const helpFormat: HelpConfiguration = {
  sortSubcommands: false,
  // The help wraps it to the terminal, so line breaks in the source do not count.
  commandDescription: (command) =>
    sentence((command.description() || command.summary()).replace(/(?<!\n)\n(?!\n)/g, " ")),
  // Without aliases and "[options]" there is more room for the summary. The first page has names only.
  subcommandTerm: (command) =>
    [command.name(), ...(command.parent?.parent ? command.registeredArguments.map(argumentTerm) : [])].join(" "),
};

const sentence = (text: string): string =>
  /\.$/.test(text) ? text : `${text.charAt(0).toUpperCase()}${text.slice(1)}.`;

function argumentTerm(argument: Command["registeredArguments"][number]): string {
  const name = `${argument.name()}${argument.variadic ? "..." : ""}`;
  return argument.required ? `<${name}>` : `[${name}]`;
}

/** Wraps the paragraphs after the examples like the rest of the help. Indented lines stay as they are. */
export function wrapProse(text: string, width: number): string {
  const paragraphs = text.split("\n\n").map((paragraph) => {
    if (/^[ \t]/m.test(paragraph)) return paragraph;
    return new Help().boxWrap(paragraph.replace(/(?<=.)\n(?=.)/g, " "), width);
  });
  return paragraphs.join("\n\n");
}

const everyday = "setup status backup snapshots restore undo verify agent web cluster drill stream".split(" ");

/** The first page of the help, with only the commands that most people need. */
export const firstPageFormat: HelpConfiguration = {
  ...helpFormat,
  formatHelp: (program, help) => {
    const all = help.visibleCommands(program);
    const shown = everyday.flatMap((name) => all.find((command) => command.name() === name) ?? []);
    help.visibleCommands = () => shown;
    help.groupItems = (_all, visible) => new Map([[visible === shown ? "Common commands:" : "Options:", visible]]);
    return `${Help.prototype.formatHelp.call(help, program, help)}\nFor ${all.length - shown.length} more commands: relight help --all\n`;
  },
};
