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
  [/--if-exists merge/, "Choose to restore into the stream that is there, in its place, or under another name."],
  [
    /--if-exists replace/,
    "Make sure that no other restore runs. Then choose to restore in place of the stream that is there.",
  ],
  [/--as\b/, "Choose “under another name”, and type a name that is free."],
  [/--at\b/, "Pick another moment."],
  [/--server\b/, "Check that the server is running, and that Relight has its address and credentials."],
  [/--[a-z0-9]+-endpoint/, "Check the bucket, the credentials, the store's address and the network."],
  [/--repository\b| -r /, "Check that the repository is still at this address, and that its disk is mounted."],
];

/** Sets a closing command apart, and names the page's controls in place of flags. Pure. */
export function adviceOf(hint: string): Advice {
  const [, words = hint, command] = /^(.*): (relight .*?)\.?$/s.exec(hint) ?? [];
  const text = [...new Set(words.split(/(?<=\.) +(?=[A-Z])/).map(withoutFlags))].join(" ");
  if (command === undefined) return { text };
  const view = views.find((one) => one.command.test(command));
  if (view === undefined) return { text: `${text}:`, command };
  // The view has the recovery too.
  return { text: `${text.replace(/: `relight cluster apply [^`]*`/, " the recovery").replace(/ with$/, "")}.`, view };
}

function withoutFlags(sentence: string): string {
  if (!/(?:^|[ `(])(?:--[a-z]|-r )/.test(sentence) || sentence.includes("relight ")) return sentence;
  return controls.find(([flag]) => flag.test(sentence))?.[1] ?? `Only on the command line: ${sentence}`;
}
