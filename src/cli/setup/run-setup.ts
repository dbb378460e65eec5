import { existsSync } from "node:fs";
import { readFile, rename, rm } from "node:fs/promises";
import { basename, dirname } from "node:path";
import { type AgentSettings, loadSettings } from "../../agent/configuration/settings.ts";
import type { Tried } from "../../agent/try-receivers.ts";
import { isPortTaken } from "../../agent/try-settings.ts";
import { ignoring, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { isStoreUrl } from "../../repository/store/store-kinds.ts";
import { fileSystemFailure } from "../../system/files/file-system-error.ts";
import { writePrivate } from "../../system/files/write-private.ts";
import { shortHash } from "../../system/process-mark.ts";
import { warnOnce } from "../output/print-text.ts";
import type { FinishedSetup } from "../output/setup-report.ts";
import type { CommandContext } from "../perform-command.ts";
import { withPasswordVariables } from "./answers.ts";
import { expiries, firstRun, type SetupContext } from "./first-run.ts";
import { makeConfiguration, type SetupRequest } from "./make-configuration.ts";
import { Questions } from "./questions.ts";
import { refuseOtherAnswers } from "./refuse-other-answers.ts";
import { differingVariables, passOnVariables, variablesOfFile } from "./service-environment.ts";
import {
  otherAgentBeside,
  packagedUnit,
  pathsText,
  type ServiceFiles,
  serviceFiles,
  serviceName,
  unitText,
  valuesText,
} from "./service-files.ts";
import { type AgentTrial, checkService, testAlarm } from "./try-service.ts";
import { findWebUi } from "./web-user.ts";

/** Sets Relight up. If the agent's file is there, it only checks that. Throws what an answer's trial throws. */
export async function runSetup(
  context: CommandContext<Tried>,
  request: SetupRequest,
  asks: boolean,
): Promise<FinishedSetup> {
  const { file } = request;
  const files = serviceFiles(file);
  const { unit, environment } = files;
  const isNew = !existsSync(file);
  if (isNew) refuseAtStart(request, asks);
  const questions = asks ? new Questions(context.signal) : undefined;
  const repository = withPasswordVariables(request.repository, process.env);
  const settings = await (isNew
    ? makeConfiguration(context, { ...request, repository }, questions)
    : loadSettings(file));
  for (const warning of settings.warnings) warnOnce(warning);
  if (!isNew) refuseOtherAnswers(request, settings);
  if (request.dryRun) {
    // Only a first setup fails for an expiry rule.
    const tried = isNew ? await expiries(settings) : [];
    for (const one of tried) context.onEvent(one);
    return { isNew, settings, tried, files: {}, serviceName: serviceName(file) };
  }
  const text = await readFile(file, "utf8");
  const isFirst = existsSync(files.unfinished);
  const tried: Tried[] = [];
  const tell = async (lines: AsyncIterable<Tried>): Promise<void> => {
    for await (const one of lines) {
      tried.push(one);
      context.onEvent(one);
    }
  };
  if (isFirst) await tell(writeServiceFiles(settings, files, text));
  const service = unit && existsSync(unit) ? { unit, environment } : undefined;
  let isSample = false;
  const onSample = (): void => {
    isSample = true;
  };
  await tell(trials({ ...context, onSample }, { settings, service }, { isFirst, testsAlarm: request.testsAlarm }));
  if (!tried.some(({ error }) => error)) await rm(files.unfinished, { force: true });
  const own = { ...files, values: fitsPods(settings) ? files.values : undefined };
  const there = Object.entries(own).filter(([, path]) => path && existsSync(path));
  const names = service ? Object.keys(await variablesOfFile(environment)) : [];
  return {
    isNew: isFirst,
    settings,
    tried,
    files: Object.fromEntries(there),
    isSample,
    webUi: await findWebUi(settings, service),
    environment: names.length > 0 ? { path: environment, names } : undefined,
    serviceName: serviceName(file),
  };
}

function refuseAtStart({ file, isNamed }: SetupRequest, asks: boolean): void {
  if (!isNamed && process.getuid?.() === 0 && existsSync(packagedUnit)) {
    throw new RelightError("USAGE", "setup must run as user relight, because the packaged service runs as that user", {
      hint: "Run setup as user relight: sudo -u relight relight setup",
      context: { file },
    });
  }
  const other = otherAgentBeside(file);
  if (other) {
    throw new RelightError(
      "USAGE",
      `the systemd unit and environment file in this directory already belong to ${other}; no changes were made`,
      {
        hint: `Specify a configuration file in another directory with ${Flag.agentConfig}.`,
      },
    );
  }
  if (asks && !process.stdin.isTTY) {
    throw new RelightError("USAGE", "interactive setup requires a terminal", {
      hint: "Run setup non-interactively: relight setup --yes -s <url> -r <location>",
    });
  }
}

const placesOf = (settings: AgentSettings): readonly string[] =>
  [settings, ...settings.copies].map(({ repository }) => repository.repository);

/** Pods cannot reach a directory of this host. */
const fitsPods = (settings: AgentSettings): boolean => placesOf(settings).every(isStoreUrl);

/** They follow from the answers and from this shell, so those of an earlier run may be outdated. */
async function* writeServiceFiles(
  settings: AgentSettings,
  { unit, paths, values }: ServiceFiles,
  configuration: string,
): AsyncGenerator<Tried> {
  if (paths) yield* renew(paths, pathsText(placesOf(settings)));
  if (unit && unit !== packagedUnit) yield* renew(unit, unitText(settings.file));
  if (fitsPods(settings)) yield* renew(values, valuesText(configuration, dirname(settings.file)));
}

/** A file with another content is kept under another name, because somebody may have edited it. */
async function* renew(path: string, text: string | undefined): AsyncGenerator<Tried> {
  const old = await readFile(path, "utf8").catch(() => undefined);
  if (old !== undefined && old !== text) {
    const kept = `${path}.${shortHash(old)}.old`;
    await rename(path, kept).catch(fileSystemFailure(`cannot rename ${path}`));
    const warning = "If you customized the old file, copy your changes to the new file.";
    yield {
      what: "file",
      text: `renamed the existing ${basename(path)} to ${kept}`,
      warning,
      error: undefined,
    };
  }
  if (text !== undefined) await writePrivate(path, text);
}

async function* trials(
  context: SetupContext,
  trial: AgentTrial,
  { isFirst, testsAlarm }: { readonly isFirst: boolean; readonly testsAlarm: boolean },
): AsyncGenerator<Tried> {
  const { settings, service } = trial;
  if (!isFirst) {
    yield* await ownValues(trial);
    yield* await checkService(context, trial);
    return yield* testsAlarm ? await testAlarm(context, trial) : [];
  }
  const said = new Set<string>();
  for await (const one of firstRun(context, settings)) {
    said.add(one.text);
    yield one;
  }
  if (service) {
    const added = await passOnVariables(settings, service);
    const text = `copied ${added.join(", ")} from this shell to ${service.environment}`;
    if (added.length > 0) yield { what: "service", text, error: undefined };
    yield* await ownValues(trial);
    // The first run has said that there is no stream yet.
    const checks = (await checkService(context, trial)).filter(
      ({ error }) => !(error?.code === "NO_STREAMS" && error.context.streams === 0),
    );
    const failed = checks.filter(({ error }) => error);
    // The test alarm tells of a missing receiver.
    const told = checks.filter(
      ({ what, text, error, warning }) => error || (warning && what !== "alarms" && !said.has(text)),
    );
    yield* told.map((one) => (one.what === "service" ? one : { ...one, what: `service, ${one.what}` }));
    if (failed.length === 0)
      yield { what: "service", text: "all checks passed in the service's environment", error: undefined };
  }
  if (await isPortTaken(settings.listen).catch(ignoring())) {
    const { host, port } = settings.listen;
    const warning = `The agent cannot start while the address is in use. Unless this agent is already running, change \`listen\` in ${settings.file}.`;
    yield { what: "web UI", text: `${host}:${port} is already in use`, warning, error: undefined };
  }
  yield* await testAlarm(context, trial);
}

async function ownValues({ settings, service }: AgentTrial): Promise<readonly Tried[]> {
  const differing = service ? await differingVariables(settings, service) : [];
  if (differing.length === 0) return [];
  const warning = `To use the values from this shell, update ${service?.environment} or the systemd unit, then restart the agent.`;
  return [
    {
      what: "service",
      text: `environment variables differ between the service and this shell: ${differing.join(", ")}`,
      warning,
      error: undefined,
    },
  ];
}
