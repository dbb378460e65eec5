import { existsSync } from "node:fs";
import { dirname } from "node:path";
import type { AgentSettings } from "../../agent/configuration/settings.ts";
import type { Tried } from "../../agent/try-receivers.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { usersShell } from "../../hints/windows-shells.ts";
import { isStoreUrl } from "../../repository/store/store-kinds.ts";
import { printTried, triedJson } from "./check-lines.ts";
import { printSummary, printText } from "./print-text.ts";
import type { Renderer } from "./renderer.ts";

export interface FinishedSetup {
  /** False if the agent's file was there, and was only checked. */
  readonly isNew: boolean;
  readonly settings: AgentSettings;
  readonly tried: readonly Tried[];
  /** The paths of those that exist: the systemd unit, an addition to it, and the chart's values. */
  readonly files: Readonly<Partial<Record<"unit" | "paths" | "values", string>>>;
  /** The service's file of variables, if it sets any. */
  readonly environment?: { readonly path: string; readonly names: readonly string[] } | undefined;
  /** What systemd is to call the unit. */
  readonly serviceName: string;
}

/** `usualFile`: the file that commands find by themselves. */
export const setupRenderer = (usualFile: string, dryRun: boolean): Renderer<FinishedSetup, Tried> => ({
  eventText: printTried,
  text: (setup) => {
    const { file } = setup.settings;
    if (dryRun)
      return printText(`${setup.isNew ? `Would create ${file}` : `${file} already exists`}. No changes were made.\n`);
    const paragraphs = [toKeep(setup), ofVariables(setup), toRun(setup), outcome(setup, file === usualFile)];
    for (const lines of paragraphs) if (lines.length > 0) printText(`\n${lines.join("\n")}\n`);
  },
  json: ({ isNew, settings: { file, repository }, tried, files: { unit, values } }, exitCode) =>
    printSummary("setup", exitCode, {
      dry_run: dryRun,
      changed: isNew && !dryRun,
      file,
      repository: repository.repository,
      password_file: repository.passwordFile,
      unit,
      values,
      tried: tried.map(triedJson),
    }),
});

function toKeep({ settings: { file, repository } }: FinishedSetup): readonly string[] {
  const [key] = repository.identity ?? [repository.passwordFile];
  return [
    "Store the following off-site, for example in a password manager:",
    `  - ${key ?? "the repository password"} (backups cannot be restored without it)`,
    `  - ${file} and the credentials it refers to`,
    isStoreUrl(repository.repository)
      ? `  - credentials for ${repository.repository}`
      : `  - a copy of ${repository.repository} (unless it is already on off-site storage)`,
  ];
}

function ofVariables({ environment }: FinishedSetup): readonly string[] {
  if (!environment) return [];
  const { path, names } = environment;
  return [
    `The variables in ${path} apply only to the systemd service.`,
    `When you run relight manually, set these variables: ${names.join(", ")}`,
  ];
}

function toRun({
  settings: { file },
  environment,
  files: { unit, paths, values },
  serviceName: name,
}: FinishedSetup): readonly string[] {
  const need = "Scheduled backups and alarms require the agent.";
  const agent = `  ${shellCommand`relight agent --agent-config ${file}`}`;
  const chart = values ? [`For Kubernetes, use the Helm values in ${values}`] : [];
  if (!unit) return [`${need} To start it, run:`, agent, ...chart];
  const byHand = `To start the agent without systemd, ${environment ? "set the variables listed above and " : ""}run:`;
  const isBeside = dirname(unit) === dirname(file);
  const addition = `/etc/systemd/system/${name}.d/paths.conf`;
  return [
    `${need} To start it with systemd:`,
    ...(isBeside ? [`  ${shellCommand`sudo cp ${unit} /etc/systemd/system/${name}`}`] : []),
    ...(paths
      ? [
          `  ${shellCommand`sudo install -D -m 644 ${paths} ${{ typed: [addition] }}`}`,
          "  sudo systemctl daemon-reload",
        ]
      : []),
    `  sudo systemctl enable --now ${name}`,
    ...(existsSync("/run/systemd/system") ? [] : [byHand, agent]),
    ...chart,
  ];
}

function outcome(
  { isNew, tried, settings: { file }, files: { unit } }: FinishedSetup,
  isFound: boolean,
): readonly string[] {
  const [words, commands] = tried.some(({ error }) => error)
    ? ["One or more steps failed. Fix the errors above, then rerun setup:", ["relight setup"]]
    : ["You can now run commands without connection or repository flags:", ["relight status", "relight undo <stream>"]];
  const asUser = unit && dirname(unit) !== dirname(file) ? "sudo -u relight " : "";
  const all = [...(isFound ? [] : [settingOf(file)]), ...commands.map((one) => asUser + one)];
  return [
    ...(isNew ? [] : ["The configuration file already exists. No changes were made."]),
    words,
    ...all.map((one) => `  ${one}`),
  ];
}

/** The command that names the file for later commands. */
function settingOf(file: string): string {
  const shell = usersShell();
  if (shell === "posix") return `export RELIGHT_CONFIG=${shellCommand`${file}`}`;
  return shell === "cmd" ? `set "RELIGHT_CONFIG=${file}"` : `$env:RELIGHT_CONFIG = '${file.replaceAll("'", "''")}'`;
}
