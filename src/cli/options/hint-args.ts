import type { Command } from "commander";
import type { RepairFlags } from "../../cluster/verify/repair-steps.ts";
import { connectionWords, optionWords, repositoryWords, type Whereabouts } from "../../hints/suggested-commands.ts";
import { storeFlagsOf } from "../../repository/store/store-kinds.ts";
import { clusterCommandArgs } from "./cluster-args.ts";
import { isConfigured, withoutConfigured } from "./configured-options.ts";
import { accountFlags, connectionFlags, givenConnectionFlags, systemFlags } from "./connection-options.ts";
import type { RepositoryFlags } from "./repository-options.ts";
import { siteFlags, usesSite } from "./site-options.ts";

/** What the configuration file is certain to supply to the next command in the same shell. */
export interface Supplied {
  readonly repository?: boolean;
  readonly passwordFile?: boolean;
  /** See `Whereabouts.suppliedConnection`. */
  readonly connection?: readonly string[] | undefined;
}

/** The flags that a command was typed with. What comes from the environment or the agent's file is there for the next command too. */
export function whereaboutsOf(command: Command, supplied: Supplied = {}): Whereabouts {
  const typed = withoutConfigured(command, command.opts<RepositoryFlags>());
  const { passwordCommand, identity } = typed;
  const repository = supplied.repository ? undefined : typed.repository;
  const passwordFile = supplied.passwordFile ? undefined : typed.passwordFile;
  // Suggested commands repeat the system context only for a site. Otherwise they need its server.
  const hasSystemContext = usesSite(command) || isConfigured(command, "systemContext");
  const connection = hasSystemContext ? givenConnectionFlags(command) : connectionFlags(command);
  const { user, ...flags } = withoutConfigured(command, connection);
  const hasPassword = Boolean(process.env.NATS_PASSWORD) && flags.password === undefined;
  return {
    repository: [
      ...(repository ? ["-r", repository] : []),
      ...repositoryWords({ copy: typed.copy, ...storeFlagsOf(typed), passwordFile, passwordCommand, identity }),
    ],
    file: command.optsWithGlobals<{ agentConfig?: string }>().agentConfig,
    reliesOnFile: true,
    foundFile: command.getOptionValue("foundFile"),
    suppliedConnection: supplied.connection,
    cluster: clusterCommandArgs(command),
    site: usesSite(command) ? siteWords(command) : [],
    siteName: typeof typed.site === "string" ? typed.site : undefined,
    toSiteName: typed.toSite,
    asOf: typed.asOf?.toISOString(),
    connection: hasPassword ? optionWords({ ...flags, user }) : connectionWords({ ...flags, user }),
  };
}

/**
 * For hints that the operator reads in this shell, which also omit flags that only repeat the configuration file. JSON
 * and stored hints may be pasted elsewhere. A typed connection or site stays, because it permits a restore into
 * another account or site.
 */
export const whereaboutsInShell = (command: Command): Whereabouts =>
  whereaboutsOf(command, command.optsWithGlobals().json ? {} : command.getOptionValue("supplied"));

/** For a cluster command. If it has the users of further accounts, its own connection may lead to the wrong one. */
export function whereaboutsOfAccounts(command: Command): Whereabouts {
  const hasOthers = optionWords(withoutConfigured(command, { ...accountFlags(command) })).length > 0;
  return { ...whereaboutsOf(command), ...(hasOthers && { site: siteWords(command) }) };
}

/** The flags of `cluster verify` that the steps of a repair repeat. */
export function repairFlagsOf(command: Command): RepairFlags {
  const { connection, file, foundFile, cluster } = whereaboutsOf(command);
  const account = [...optionWords({ agentConfig: file ?? foundFile }), ...connection];
  const system = optionWords(withoutConfigured(command, { ...systemFlags(command) }));
  return { account, system, cluster: cluster?.verify ?? [] };
}

function siteWords(command: Command): readonly string[] {
  const given = { ...siteFlags(command), ...systemFlags(command), ...accountFlags(command) };
  return optionWords(withoutConfigured(command, given));
}
