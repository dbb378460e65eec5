import { existsSync } from "node:fs";
import { dirname } from "node:path";
import type { AgentSettings } from "../../agent/configuration/settings.ts";
import type { Tried } from "../../agent/try-receivers.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { optionWords } from "../../hints/suggested-commands.ts";
import { usersShell } from "../../hints/windows-shells.ts";
import { isStoreUrl } from "../../repository/store/store-kinds.ts";
import { printTried, triedJson } from "./check-lines.ts";
import { printSummary, printText } from "./print-text.ts";
import type { Renderer } from "./renderer.ts";

export interface WebUi {
  readonly address: string;
  readonly usersFile: string | undefined;
  /** A user whose password is still in the file that setup wrote. */
  readonly newUser: { readonly name: string; readonly passwordFile: string } | undefined;
}

export interface FinishedSetup {
  /** False if the agent's file was there, and was only checked. */
  readonly isNew: boolean;
  readonly settings: AgentSettings;
  readonly tried: readonly Tried[];
  /** The paths of those that exist: the systemd unit, an addition to it, and the chart's values. */
  readonly files: Readonly<Partial<Record<"unit" | "paths" | "values", string>>>;
  /** The service's file of variables, if it sets any. */
  readonly environment?: { readonly path: string; readonly names: readonly string[] } | undefined;
  /** The drill has restored only some of the streams. */
  readonly isSample?: boolean;
  readonly webUi?: WebUi | undefined;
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
    const isFound = file === usualFile;
    const paragraphs = [toKeep(setup), ofVariables(setup), toRun(setup), outcome(setup, isFound)];
    if (!setup.tried.some(({ error }) => error)) paragraphs.push(toDrill(setup, isFound), toBrowse(setup, isFound));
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

/** The packaged service has a user of its own, and only that user can read the configuration. */
const asServiceUser = ({ settings: { file }, files: { unit } }: FinishedSetup): string =>
  unit && dirname(unit) !== dirname(file) ? "sudo -u relight " : "";

function outcome(setup: FinishedSetup, isFound: boolean): readonly string[] {
  const { isNew, tried, settings } = setup;
  const [words, commands] = tried.some(({ error }) => error)
    ? ["One or more steps failed. Fix the errors above, then rerun setup:", ["relight setup"]]
    : ["You can now run commands without connection or repository flags:", ["relight status", "relight undo <stream>"]];
  const all = [...(isFound ? [] : [settingOf(settings.file)]), ...commands.map((one) => asServiceUser(setup) + one)];
  return [
    ...(isNew ? [] : ["The configuration file already exists. No changes were made."]),
    words,
    ...all.map((one) => `  ${one}`),
  ];
}

function toDrill(setup: FinishedSetup, isFound: boolean): readonly string[] {
  if (!setup.isSample) return [];
  const { file, repository } = setup.settings;
  // The variable would override the file.
  const location = process.env.RELIGHT_REPOSITORY ? repository.repository : undefined;
  const typed = optionWords({ repository: location, agentConfig: isFound ? undefined : file });
  return [
    "The drill tested only a sample. To restore-test all streams, run:",
    `  ${asServiceUser(setup)}${shellCommand`relight drill restore ${{ typed }}`}`,
  ];
}

function toBrowse(setup: FinishedSetup, isFound: boolean): readonly string[] {
  if (!setup.webUi) return [];
  const { address, usersFile, newUser } = setup.webUi;
  const start = `While the agent runs, the web UI is at ${address}`;
  if (newUser) return [start, `Sign in as ${newUser.name} with the password in ${newUser.passwordFile}`];
  if (usersFile) return [start, `Sign in as a user listed in ${usersFile}`];
  const typed = optionWords({ agentConfig: isFound ? undefined : setup.settings.file });
  const command = shellCommand`relight web url ${{ typed }}`;
  return [start, `Keep this URL secret. To print it again, run: ${asServiceUser(setup)}${command}`];
}

/** The command that names the file for later commands. */
function settingOf(file: string): string {
  const shell = usersShell();
  if (shell === "posix") return `export RELIGHT_CONFIG=${shellCommand`${file}`}`;
  return shell === "cmd" ? `set "RELIGHT_CONFIG=${file}"` : `$env:RELIGHT_CONFIG = '${file.replaceAll("'", "''")}'`;
}
