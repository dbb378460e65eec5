import { resolve } from "node:path";
import type { Command } from "commander";
import { ExitCode } from "../../errors.ts";
import { addConnectionOptions, connectionFlags, givenConnection } from "../options/connection-options.ts";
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
    .summary("start here: from nothing to a proven backup")
    .description(
      "Asks for the server, the place for the backups and where alarms go, and tries each answer. It offers to watch\n" +
        "a cluster, to back up all accounts, to keep a second copy, and to make a user of the web UI. Then it makes the\n" +
        "repository, its password and the agent's file, backs up, runs a drill and sends a test alarm. A second run only\n" +
        "checks, and no file is ever overwritten.",
    )
    .addOption(flagOption("yes", "ask nothing, and take the answers from the flags"))
    .addOption(flagOption("slack"))
    .addOption(flagOption("alertmanager"))
    .addOption(flagOption("webhook"))
    .addOption(flagOption("alarmCommand"))
    .addOption(flagOption("agentConfig", "the file to write (default: ~/.config/relight/relight.yaml)"));
  addFlags(command, ["testAlarm", "heartbeat", "rpo", "copyTo", "webUser"]);
  addFlags(command, ["systemContext", "systemCreds", "allAccounts", "signingKeys"], "A cluster, and all accounts:");
  command.addOption(flagOption("listen", "where the agent's web UI is (default: 127.0.0.1:8420)").default(undefined));
  command.addOption(flagOption("exclude", "do not back up these streams; 'SHOP/*' is a whole account"));
  addRepositoryOptions(command)
    .addOption(dryRunOption("try the answers; write nothing"))
    .addOption(progressOption())
    .addOption(jsonOption())
    .addHelpText("after", examples("setup", "setup --yes -s nats://nats:4222 -r s3://backups/nats"));
  addConnectionOptions(command).action(
    ({ yes, dryRun = false, slack, alertmanager, webhook, alarmCommand, ...flags }: Flags) => {
      const usualFile = fileForSetup();
      const named = command.optsWithGlobals<{ agentConfig?: string }>().agentConfig;
      const given = givenConnection(command);
      // The file cannot have both, so a context that was asked for comes before the shell's NATS_URL.
      const typed = connectionFlags(command);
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
        renderer: setupRenderer(usualFile, dryRun),
        call: async (context) => await (await import("../setup/run-setup.ts")).runSetup(context, request, !yes),
        exitCode: ({ tried }) => tried.find(({ error }) => error)?.error?.exitCode ?? ExitCode.ok,
      });
    },
  );
}
