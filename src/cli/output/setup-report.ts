import type { AgentSettings } from "../../agent/configuration/settings.ts";
import type { Tried } from "../../agent/try-receivers.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { isStoreUrl } from "../../repository/store/store-kinds.ts";
import { printSummary, printText } from "./print-text.ts";
import type { Renderer } from "./renderer.ts";
import { printTried, triedJson } from "./tried-lines.ts";

export interface FinishedSetup {
  /** False if the agent's file was there, and was only checked. */
  readonly isNew: boolean;
  readonly settings: AgentSettings;
  readonly tried: readonly Tried[];
  /** The paths of the systemd unit, of the chart's values, and of the unit's variables. */
  readonly unit: string | undefined;
  readonly values: string | undefined;
  readonly environment: string;
}

/** `usualFile`: the file that commands find by themselves. */
export const setupRenderer = (usualFile: string, dryRun: boolean): Renderer<FinishedSetup, Tried> => ({
  eventText: printTried,
  text: (setup) => {
    const { file } = setup.settings;
    if (dryRun) return printText(`${setup.isNew ? `Would write ${file}` : `${file} is there`}. Nothing was changed.\n`);
    const paragraphs = [toKeep(setup), toRun(setup), outcome(setup, file === usualFile)];
    for (const lines of paragraphs) printText(`\n${lines.join("\n")}\n`);
  },
  json: ({ isNew, settings: { file, repository }, tried, unit, values }, exitCode) =>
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
    "Keep these outside this site, for example in a password manager:",
    `  - ${key ?? "the repository's password"}: no backup opens without it`,
    `  - ${file}, and the credentials that it names`,
    isStoreUrl(repository.repository)
      ? `  - credentials for ${repository.repository}`
      : `  - a copy of ${repository.repository}, unless its disk is elsewhere`,
  ];
}

function toRun({ settings: { file, repository }, unit, values, environment }: FinishedSetup): readonly string[] {
  const agent = `  ${shellCommand`relight agent --agent-config ${file}`}`;
  if (!unit || process.platform !== "linux")
    return ["Further backups and all alarms need the agent. Keep this running:", agent];
  const variables = `A service lacks this shell's variables. Put those of the store and of a proxy into ${environment} first.`;
  return [
    "Further backups and all alarms need the agent. To keep it running with systemd:",
    `  ${shellCommand`sudo cp ${unit} /etc/systemd/system/`}`,
    "  sudo systemctl enable --now relight.service",
    ...(isStoreUrl(repository.repository) || process.env.HTTPS_PROXY || process.env.https_proxy ? [variables] : []),
    ...(values ? [`For Kubernetes, the values of the Helm chart are in ${values}`] : []),
  ];
}

function outcome({ isNew, tried, settings: { file } }: FinishedSetup, isFound: boolean): readonly string[] {
  const again = isNew ? ["relight backup", "relight drill restore", "relight agent test-alarm"] : ["relight setup"];
  const [words, commands] = tried.some(({ error }) => error)
    ? ["Something above has FAILED. Fix it, and try that step again:", again]
    : ["Commands now need no flags:", ["relight status", "relight undo <stream>"]];
  const all = [...(isFound ? [] : [shellCommand`export RELIGHT_CONFIG=${file}`]), ...commands];
  return [
    ...(isNew ? [] : ["The file was there already, so nothing was changed."]),
    words,
    ...all.map((one) => `  ${one}`),
  ];
}
