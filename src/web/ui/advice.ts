import { hintText } from "../../hints/hint.ts";
import { offlineStreamHint } from "../../hints/offline-stream-hint.ts";
import { readHint } from "../../hints/read-hint.ts";
import { commandText } from "../../hints/shell-command.ts";

/** Advice that was written for the command line, as the page gives it. */
export interface Advice {
  readonly text: string;
  /** The view that shows what the command would. */
  readonly view?: { readonly name: string; readonly path: string } | undefined;
  readonly command?: string | undefined;
}

const views = [
  { commands: ["cluster plan", "cluster status", "cluster doctor"], name: "Cluster", path: "cluster" },
  { commands: ["drill restore"], name: "Drills", path: "drills" },
  { commands: ["snapshots"], name: "Backups", path: "backups" },
];

const chooseMode =
  "If no other restore is running, choose whether to merge into the existing stream, replace it, or restore under a new name.";

/** What the operator does on the page in place of typing a flag, by the code of a refusal or an error. */
const controls: Readonly<Record<string, string>> = {
  exists: chooseMode,
  "bare-name": chooseMode,
  STREAM_EXISTS: chooseMode,
  "half-made": "Make sure no other restore is running. Then choose “Replace the existing stream”.",
};

/** Sets a closing command apart, and names the page's controls in place of flags. Pure. */
export function adviceOf(hint: string, code = ""): Advice {
  // No choice helps with an existing stream that does not respond.
  if (controls[code] && hint !== offlineStreamHint) return { text: controls[code] };
  const parts = readHint(hint).filter((part) => part !== "" && part !== ".");
  const last = parts.at(-1);
  if (typeof last !== "object") return { text: hint };
  const [, first = "", second] = last.words;
  const view = views.find(({ commands }) => commands.includes(first) || commands.includes(`${first} ${second}`));
  return { text: hintText(parts.slice(0, -1)).trimEnd(), command: commandText(last), view };
}
