import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { describeRules } from "../../maintenance/retention/describe-rules.ts";
import type { PolicySource, ResolvedPolicy } from "../../maintenance/retention/resolve-policy.ts";
import { shortCommaList } from "../../text/text.ts";
import { printMessage, printWarning } from "./print-text.ts";
import { suggest } from "./suggest.ts";

const maxStreamRules = 10;

/** Prints each rule below its source, to stderr. `path`: of the configuration file. */
export function printPolicy({ sources, hasConflict }: ResolvedPolicy, path: string | undefined): void {
  if (sources.every(({ origin }) => origin === "request")) return;
  printMessage(sources.map((source) => renderSource(source, path)).join(""));
  if (!hasConflict) return;
  printWarning("the configuration file differs from the recorded policy. A backup is kept if either keeps it.\n");
  const preview = suggested`relight forget --replace-policy --dry-run`;
  const hint = hintWith`Update this file, or reload the agent with it.\n         If the agent was removed, preview this file's policy alone: ${preview}`;
  printMessage(`   hint: ${suggest(hint)}\n`);
}

function renderSource({ origin, policy, isWhole }: PolicySource, path: string | undefined): string {
  const from = {
    request: "from the command line",
    file: `from ${path}`,
    agent: "recorded in the repository by the agent",
    recorded_file: "recorded in the repository from a configuration file",
    copy: "recorded in the repository by `relight copy`",
  }[origin];
  const perStream = policy?.perStream ?? [];
  const omitted = perStream.slice(maxStreamRules).map(({ match }) => match);
  const globalLine = `  ${perStream.length > 0 ? "other" : "all"} streams: ${describeRules(policy ?? undefined)}`;
  const lines = [
    `${isWhole ? "Retention policy" : "Per-stream rules"} ${from}:`,
    ...perStream.slice(0, maxStreamRules).map((rules) => `  ${rules.match}: ${describeRules(rules)}`),
    ...(omitted.length > 0 ? [`  ${shortCommaList(omitted)}: per-stream rules`] : []),
    ...(isWhole ? [globalLine] : []),
  ];
  return `${lines.join("\n")}\n`;
}
