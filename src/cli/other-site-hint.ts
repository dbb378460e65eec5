import type { Command } from "commander";
import { Flag } from "../hints/flag.ts";
import { hintWith } from "../hints/hint.ts";
import { shellCommand, suggested } from "../hints/shell-command.ts";
import { fixedTime } from "./options/moments.ts";
import { typedWords } from "./options/restore-command.ts";
import { usesSite } from "./options/site-options.ts";
import { suggest } from "./output/suggest.ts";

interface Flags {
  readonly at?: Date;
  readonly dryRun?: boolean;
  readonly ifExists?: string;
}

/**
 * Suggests the command that restores from another site. `to`: the site of the servers.
 * The command never gains `--to-site`, so pasting it changes no existing stream.
 */
export function otherSiteHint(command: Command, site: string, to: string): string {
  const { at, dryRun, ifExists } = command.opts<Flags>();
  // An undo is refused across sites.
  if (command.name() === "undo") {
    const plan = suggested`relight restore latest ${command.args} --at ${at?.toISOString()} --site ${site} --dry-run`;
    return suggest(hintWith`To preview a restore from site ${site}, run: ${plan}`);
  }
  const again = shellCommand`relight restore ${command.args.map(fixedTime)} --site ${site} ${{ typed: typedWords() }}`;
  const replacing = `\n  To replace streams that already exist in ${to}, add ${Flag.ifExists} replace ${Flag.toSite} ${to}.`;
  // This run then creates the streams, so they are in the way of the next one.
  const creates = !dryRun && ifExists === "fail" && !usesSite(command);
  return `To restore from site ${site} instead, run: ${again}${creates ? replacing : ""}`;
}
