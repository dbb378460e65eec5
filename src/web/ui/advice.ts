/** Advice that was written for the command line, as the page gives it. */
export interface Advice {
  readonly text: string;
  /** The view that shows what the command would. */
  readonly view?: { readonly name: string; readonly path: string } | undefined;
  readonly command?: string | undefined;
}

const views = [
  { command: /^relight cluster (?:plan|status|doctor)\b/, name: "Cluster", path: "cluster" },
  { command: /^relight drill restore\b/, name: "Drills", path: "drills" },
  { command: /^relight snapshots\b/, name: "Backups", path: "backups" },
];

/** What a person does on the page in place of typing a flag. */
const controls: readonly (readonly [flag: RegExp, sentence: string])[] = [
  [/--if-exists merge/, "Choose whether to merge into the existing stream, replace it, or restore under a new name."],
  [/--if-exists replace/, "Make sure no other restore is running. Then choose “Replace the existing stream”."],
  [/--as\b/, "Choose “Restore under a new name” and enter an unused name."],
  [/--at\b/, "Select another point in time."],
  [/--server\b/, "Check that the server is running, and that the server URL and credentials are correct."],
  [/--[a-z0-9]+-endpoint/, "Check the bucket, credentials, endpoint URL and network connection."],
  [/--repository\b| -r /, "Check that the repository location is correct, and that its disk is mounted."],
];

/** Sets a closing command apart, and names the page's controls in place of flags. Pure. */
export function adviceOf(hint: string): Advice {
  const [, words = hint, command] = /^(.*): (relight .*?)\.?$/s.exec(hint) ?? [];
  const text = [...new Set(words.split(/(?<=\.) +(?=[A-Z])/).map(withoutFlags))].join(" ");
  if (command === undefined) return { text };
  const view = views.find((one) => one.command.test(command));
  if (view === undefined) return { text: `${text}:`, command };
  // The view has the recovery too.
  return { text: beforeLink(text.replace(/: `relight cluster apply [^`]*`/, " the recovery")), view };
}

/** Rewords the lead-in of a command, because a link takes the command's place. */
function beforeLink(text: string): string {
  if (/(?:^|\. )(?:To|For) [^.]*, run$/.test(text)) return text.replace(/, run$/, ":");
  const lead = text.replace(/(?:^|\. )(?:Run|(?:Then|Otherwise,?) run)$|,? (?:with|(?:then |and |or )?run)$/, "");
  return lead && `${lead}.`;
}

function withoutFlags(sentence: string): string {
  if (!/(?:^|[ `(])(?:--[a-z]|-r )/.test(sentence) || sentence.includes("relight ")) return sentence;
  return controls.find(([flag]) => flag.test(sentence))?.[1] ?? `Command line only: ${sentence}`;
}
