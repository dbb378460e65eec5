import { resolve } from "node:path";
import type { Command } from "commander";
import { ExitCode, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { addConnectionOptions, connectionFromVariables, typedConnection } from "../options/connection-options.ts";
import { addFlags, flagOption } from "../options/flag-option.ts";
import { fileForSetup } from "../options/own-configuration.ts";
import { addRepositoryOptions, examples, type RepositoryFlags } from "../options/repository-options.ts";
import { dryRunOption, jsonOption, progressOption } from "../options/shared-options.ts";
import { setupRenderer } from "../output/setup-report.ts";
import { performCommand } from "../perform-command.ts";
import type { Wishes } from "../setup/answers.ts";

interface Flags extends RepositoryFlags, Wishes {
  readonly testAlarm?: boolean;
  readonly yes?: boolean;
  readonly dryRun?: boolean;
  readonly slack?: string;
  readonly alertmanager?: string;
  readonly webhook?: string;
  readonly alarmCommand?: string;
}

export function registerSetup(parent: Command): void {
  const command = parent
    .command("setup")
    .summary("set up a repository and run the first backup (start here)")
    .description(
      "Sets up backups interactively. Prompts for the NATS server, repository location, notification channel and retention\n" +
        "period, and tests each answer. Cluster monitoring, backups of all accounts, an off-site copy and a web UI user are optional.\n\n" +
        "Setup then creates the repository, its password and the configuration file, runs a backup and a restore drill, and sends a\n" +
        "test alarm. If setup has already completed, it only checks the configuration. Existing files are never overwritten.",
    )
    .addOption(flagOption("yes", "run non-interactively, using the values of the flags"))
    .addOption(flagOption("slack"))
    .addOption(flagOption("alertmanager"))
    .addOption(flagOption("webhook"))
    .addOption(flagOption("alarmCommand"))
    .addOption(flagOption("agentConfig", "configuration file to create (default: ~/.config/relight/relight.yaml)"));
  addFlags(command, ["testAlarm", "heartbeat", "rpo", "retention", "copyTo", "webUser"]);
  addFlags(
    command,
    ["systemContext", "systemCreds", "accountContext", "allAccounts", "signingKeys"],
    "Cluster and account options:",
  );
  command.addOption(
    flagOption("listen", "listen address of the agent's web UI (default: 127.0.0.1:8420)").default(undefined),
  );
  command.addOption(flagOption("exclude", "exclude matching streams from backups; 'SHOP/*' excludes an account"));
  addRepositoryOptions(command)
    .addOption(dryRunOption("test the settings without writing anything"))
    .addOption(progressOption())
    .addOption(jsonOption())
    .addHelpText(
      "after",
      examples(
        "setup",
        "setup --yes -s nats://nats:4222 -r s3://backups/nats",
        'setup --slack "$SLACK_WEBHOOK" --rpo 5m --copy-to s3://offsite/nats',
      ),
    );
  const repeated = watchForRepeats(addConnectionOptions(command));
  command.action(({ yes, dryRun = false, slack, alertmanager, webhook, alarmCommand, ...flags }: Flags) => {
    const usualFile = fileForSetup();
    const named = command.optsWithGlobals<{ agentConfig?: string }>().agentConfig;
    const typed = typedConnection(command);
    const given = { ...connectionFromVariables(), ...typed };
    // The file cannot have both, so a context that was asked for comes before the shell's NATS_URL.
    const connection = typed.context && !typed.server ? { ...given, server: undefined } : given;
    const request = {
      file: named ? resolve(named) : usualFile,
      isNamed: Boolean(named),
      wishes: flags,
      testsAlarm: flags.testAlarm === true,
      dryRun,
      connection,
      repository: { ...flags, repository: flags.repository ?? process.env.RELIGHT_REPOSITORY },
      alarms: { slack, alertmanager, webhook, command: alarmCommand },
    };
    return performCommand(command, {
      validate: () => refuseRepeats(repeated),
      renderer: setupRenderer(usualFile, dryRun),
      call: async (context) => await (await import("../setup/run-setup.ts")).runSetup(context, request, !yes),
      exitCode: ({ tried }) => tried.find(({ error }) => error)?.error?.exitCode ?? ExitCode.ok,
    });
  });
}

/** The agent's file takes lists for these, so a person may expect a second one to be added. */
const listedInFile = [
  Flag.context,
  Flag.creds,
  Flag.copyTo,
  Flag.slack,
  Flag.alertmanager,
  Flag.webhook,
  Flag.alarmCommand,
];

/** Returns a set that is filled, while the command line is read, with those of them that get different values. */
function watchForRepeats(command: Command): ReadonlySet<string> {
  const repeated = new Set<string>();
  for (const flag of listedInFile) {
    const values = new Set<string>();
    // The program reads the connection's flags, wherever they stand.
    for (const reader of [command, command.parent])
      reader?.on(`option:${flag.slice("--".length)}`, (value: string) => {
        if (values.add(value).size > 1) repeated.add(flag);
      });
  }
  return repeated;
}

function refuseRepeats([flag]: ReadonlySet<string>): void {
  if (flag === undefined) return;
  throw new RelightError("USAGE", `${flag} can only be specified once in setup; no changes were made`, {
    hint:
      flag === Flag.context || flag === Flag.creds
        ? `Specify the first account with ${Flag.context} and additional accounts with ${Flag.accountContext}.`
        : "Specify one value now, and add more to the configuration file after setup.",
  });
}
