import { existsSync } from "node:fs";
import type { Command, Option } from "commander";
import type { AgentEnd, AgentEvent } from "../../agent/job-context.ts";
import { logLineJson, logLineText } from "../../agent/log-line.ts";
import type { Tried } from "../../agent/try-receivers.ts";
import { ExitCode } from "../../errors.ts";
import { exitCodeOf } from "../../results/exit-code-of.ts";
import type { Context } from "../../system/context.ts";
import { agentHost as host } from "../agent-host.ts";
import { keepHeapSmall } from "../keep-heap-small.ts";
import { flagOption } from "../options/flag-option.ts";
import { foundConfiguration } from "../options/own-configuration.ts";
import { type ShardFlags, shardOption } from "../options/shard-option.ts";
import { jsonOption } from "../options/shared-options.ts";
import { printTried, triedJson } from "../output/check-lines.ts";
import { printJson, printMessage, printSummary, printText } from "../output/print-text.ts";
import type { Renderer } from "../output/renderer.ts";
import { type CommandContext, performCommand } from "../perform-command.ts";

interface AgentFlags extends ShardFlags {
  readonly config: string;
  readonly check?: boolean;
  readonly validate?: boolean;
  readonly json?: boolean;
}

const usualFile = "relight.yaml";

const configOption = (): Option =>
  flagOption(
    "agentConfig",
    "configuration file (default: relight.yaml in the current directory or ~/.config/relight)",
  ).env("RELIGHT_CONFIG");

/** The flags with the file that they mean. It says so if that is the one of `relight setup`. */
function flagsOf(command: Command): AgentFlags {
  const { agentConfig: named, ...flags } = command.optsWithGlobals<
    Omit<AgentFlags, "config"> & { agentConfig?: string }
  >();
  const found = named || existsSync(usualFile) ? undefined : foundConfiguration();
  if (found && !flags.json) printMessage(`relight: using configuration file ${found}\n`);
  return { ...flags, config: named || found || usualFile };
}

export function registerAgent(parent: Command): void {
  const command = parent
    .command("agent")
    .summary("run scheduled backups, verification and monitoring")
    .description(
      "Runs the backup agent, which backs up streams on a schedule, verifies the repository, applies retention rules and sends\n" +
        "alarm notifications. The agent requires a configuration file with a NATS connection and a repository: see `relight agent example`.",
    )
    .addOption(configOption())
    .addOption(shardOption("back up and restore-test"))
    .addOption(flagOption("check"))
    .addOption(flagOption("validate").conflicts("check"))
    .addOption(jsonOption("print one JSON line per event (schema: agent-events)"))
    .addHelpText(
      "after",
      "\nExamples:\n" +
        "  relight agent example > relight.yaml\n" +
        "  relight agent --agent-config relight.yaml --check\n" +
        "  relight agent --agent-config relight.yaml\n" +
        "  relight agent --agent-config relight.yaml --shard 0/4\n" +
        "\nThe agent runs until Ctrl-C or SIGTERM, and reloads its configuration on SIGHUP. Multiple agents can share a repository.\n" +
        "One agent per shard is active, and the rest are on standby.\n",
    );
  command.action(async () => {
    const flags = flagsOf(command);
    if (flags.check || flags.validate)
      return await performCommand(command, { ...ofTrials, call: (context) => check(context, flags) });
    const reload = { now: (): void => {} };
    await performCommand(command, {
      stopping: "stopping",
      onHangUp: () => reload.now(),
      call: (context) => run(context, flags, reload),
      exitCode: exitCodeAt,
      renderer: logRenderer,
    });
  });
  command
    .command("test-alarm")
    .summary("send a test alarm to all notification channels")
    .description(
      "Sends a test alarm to every configured notification channel and reports the results. This is a real notification that can page\n" +
        "on-call staff. No repository or running agent is required.",
    )
    .addOption(configOption())
    .addOption(jsonOption("print the result as JSON (schema: agent-events)"))
    .addHelpText("after", "\nExamples:\n  relight agent test-alarm --agent-config relight.yaml\n")
    .action(async (_: unknown, test: Command) => {
      // `agent` has the same flags, and takes them wherever they stand.
      const { config, json = false } = flagsOf(command);
      await performCommand(test, { ...ofTrials, json, call: (context) => testAlarm(context, config) });
    });
  command
    .command("example")
    .description("Prints an example configuration file that documents every key.")
    .addHelpText("after", "\nExamples:\n  relight agent example > relight.yaml\n")
    .summary("print an example configuration file")
    .action(async () => {
      const { exampleFile } = await import("../../agent/configuration/example-file.ts");
      process.stdout.write(exampleFile());
    });
}

/** Longer than work takes to clean up, and after the agent's own end. */
const endMs = { all: 9_000, rest: 500 };

async function run(
  context: CommandContext<AgentEvent>,
  { config, shard }: AgentFlags,
  reload: { now: () => void },
): Promise<AgentEnd> {
  keepHeapSmall();
  const { superviseAgent } = await import("../../agent/supervise-agent.ts");
  // Neither a store that does not answer nor work that was left behind may hold up the end.
  const end: AgentEnd = { signal: context.signal };
  const leaveAfter = (ms: number): unknown =>
    context.clock.after(ms, () => process.exit(exitCodeAt(end)), { inBackground: true });
  context.signal.addEventListener("abort", () => leaveAfter(endMs.all));
  await superviseAgent({ ...context, end }, { path: config, host, reload, shard });
  leaveAfter(endMs.rest);
  return end;
}

/** The log has said what is missing. */
const exitCodeAt = ({ unstored }: AgentEnd): ExitCode => unstored?.exitCode ?? ExitCode.ok;

const logRenderer: Renderer<AgentEnd, AgentEvent> = {
  eventJson: (event) => printJson(logLineJson(event)),
  eventText: (event) => printText(logLineText(event)),
};

/** How the file was understood. It is shown before anything is tried. */
interface Understanding {
  readonly understood: readonly Pick<Tried, "what" | "text">[];
  readonly warnings: readonly string[];
}

interface Trials extends Partial<Understanding> {
  readonly tried: readonly Tried[];
}

async function check(context: CommandContext<Understanding>, { config, shard, validate }: AgentFlags): Promise<Trials> {
  const { loadSettings } = await import("../../agent/configuration/settings.ts");
  const { trySettings } = await import("../../agent/try-settings.ts");
  const { describeSettings } = await import("../../agent/configuration/describe-settings.ts");
  const { signal, clock } = context;
  const settings = await loadSettings(config, shard);
  const understanding = { understood: describeSettings(settings, new Date(clock.now())), warnings: settings.warnings };
  context.onEvent(understanding);
  return { tried: validate ? [] : await trySettings({ signal, clock }, settings, host), ...understanding };
}

async function testAlarm({ signal, clock }: Context, config: string): Promise<Trials> {
  const { loadSettings } = await import("../../agent/configuration/settings.ts");
  const { sendTestAlarm } = await import("../../agent/try-receivers.ts");
  const settings = await loadSettings(config);
  const page = (await host.preparePage(settings)).address(settings.listen.port);
  return { tried: await sendTestAlarm({ signal, clock }, settings, page) };
}

const trialsRenderer: Renderer<Trials, Understanding> = {
  eventText({ understood, warnings }) {
    for (const { what, text } of understood) printText(`ok      ${what}: ${text}\n`);
    for (const warning of warnings) printText(`NOTE    ${warning}\n`);
  },
  text({ tried }) {
    for (const one of tried) printTried(one);
  },
  json({ tried, ...understanding }, exitCode) {
    printSummary("agent", exitCode, { tried: tried.map(triedJson), ...understanding });
  },
};

const ofTrials = {
  renderer: trialsRenderer,
  exitCode: ({ tried }: Trials): ExitCode =>
    exitCodeOf(
      tried.flatMap(({ error }) => error ?? []),
      tried.length,
    ),
};
