import type { Command, Option } from "commander";
import type { Connections } from "../../agent/configuration/site.ts";
import { RelightError } from "../../errors.ts";
import { isSiteName } from "../../repository/known-site.ts";
import { hasOption } from "./configured-options.ts";
import { connectionFlags } from "./connection-options.ts";
import { flagOption } from "./flag-option.ts";
import { siteNameRule } from "./values.ts";

export interface SiteChoiceFlags {
  /** `show` also takes the flag without a name. */
  readonly site?: string | boolean | undefined;
  readonly toSite?: string | undefined;
  readonly siteSigns?: SiteSigns | undefined;
}

/** What else on a command line tells which site is meant. */
export interface SiteSigns {
  /** The name in the agent's file. */
  readonly name?: string | undefined;
  /** The servers in that file. */
  readonly connections?: Connections | undefined;
  /** The snapshot that the command names. */
  readonly snapshot?: string | undefined;
  /** The servers that flags or variables name. */
  readonly server?: string | undefined;
  readonly context?: string | undefined;
}

export const siteOption = (): Option => flagOption("site");

export const toSiteOption = (): Option => flagOption("toSite");

/** The name that a flag, the environment or the agent's file gives. Throws USAGE. */
export function siteNameOf({ site, siteSigns }: SiteChoiceFlags): string | undefined {
  const name = typeof site === "string" ? site : process.env.RELIGHT_SITE || siteSigns?.name;
  if (name === undefined || isSiteName(name)) return name;
  throw new RelightError("USAGE", `invalid site name in RELIGHT_SITE: "${name}"`, { hint: siteNameRule });
}

export function addSiteSigns(command: Command, signs: SiteSigns): void {
  command.setOptionValueWithSource("siteSigns", { ...command.getOptionValue("siteSigns"), ...signs }, "implied");
}

/** Call it before the agent's file fills the flags. */
export function noteTypedSigns(command: Command): void {
  if (!hasOption(command, "repository")) return;
  const at = command.registeredArguments.findIndex((argument) => /^(?:snapshot|a$)/.test(argument.name()));
  const [snapshot = command.getOptionValue("snapshot")] = [command.processedArgs[at] ?? []].flat();
  const { server = process.env.NATS_URL, context = process.env.NATS_CONTEXT } = connectionFlags(command);
  addSiteSigns(command, { snapshot, server: server || undefined, context: context || undefined });
}
