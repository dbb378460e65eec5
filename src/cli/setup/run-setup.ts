import { existsSync, readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { openConfigured } from "../../agent/agent-host.ts";
import { withoutUsers } from "../../agent/configuration/accounts.ts";
import { type AgentSettings, loadSettings } from "../../agent/configuration/settings.ts";
import type { Tried } from "../../agent/try-receivers.ts";
import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { hasBackups, readSites } from "../../repository/sites/site-list.ts";
import { isStoreUrl } from "../../repository/store/store-kinds.ts";
import { writePrivate } from "../../system/files/write-private.ts";
import { agentHost } from "../agent-host.ts";
import { placeOf } from "../options/take-from-configuration.ts";
import type { FinishedSetup } from "../output/setup-report.ts";
import type { CommandContext } from "../perform-command.ts";
import { madeBySetup, serverKeys } from "./answers.ts";
import { firstRun } from "./first-run.ts";
import { makeConfiguration, type SetupRequest } from "./make-configuration.ts";
import { Questions } from "./questions.ts";
import { passOnVariables } from "./service-environment.ts";
import { packagedUnit, pathsText, type ServiceFiles, serviceFiles, unitText, valuesText } from "./service-files.ts";
import { type AgentTrial, checkService, testAlarm } from "./try-service.ts";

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
  const settings = await (isNew ? makeConfiguration(context, request, questions) : loadSettings(file));
  if (!isNew) refuseOtherAnswers(request, settings);
  if (request.dryRun) return { isNew, settings, tried: [], files: {} };
  const text = await readFile(file, "utf8");
  // The first run may have been stopped before its backup.
  const isFirst = isNew || (text.startsWith(madeBySetup) && !(await hasBackup(settings)));
  if (isFirst) await writeServiceFiles(settings, files, text);
  const service = unit && existsSync(unit) ? { unit, environment } : undefined;
  const tried: Tried[] = [];
  for await (const one of trials(context, { settings, service }, { isFirst, testsAlarm: request.testsAlarm })) {
    tried.push(one);
    context.onEvent(one);
  }
  const there = Object.entries(files).filter(([, path]) => path && existsSync(path));
  return { isNew: isFirst, settings, tried, files: Object.fromEntries(there) };
}

function refuseAtStart({ file, isNamed }: SetupRequest, asks: boolean): void {
  if (!isNamed && process.getuid?.() === 0 && existsSync(packagedUnit)) {
    throw new RelightError("USAGE", "the agent of this package runs as the user relight, so setup must too", {
      hint: "Run it as that user: sudo -u relight relight setup",
      context: { file },
    });
  }
  if (asks && !process.stdin.isTTY) {
    throw new RelightError("USAGE", "setup asks questions, and there is no terminal", {
      hint: "Give the answers as flags: relight setup --yes -s <url> -r <place>",
    });
  }
}

/** Overwrites none. */
async function writeServiceFiles(settings: AgentSettings, files: ServiceFiles, configuration: string): Promise<void> {
  const { unit, paths, values } = files;
  const places = [settings, ...settings.copies].map(({ repository }) => repository.repository);
  const addition = unit === packagedUnit && pathsText(places);
  if (addition) await writePrivate(paths, addition);
  if (unit && unit !== packagedUnit) await writePrivate(unit, unitText(settings.file));
  // Pods cannot reach a directory of this host.
  if (places.every(isStoreUrl)) await writePrivate(values, valuesText(configuration, dirname(settings.file)));
}

async function* trials(
  context: CommandContext<Tried>,
  trial: AgentTrial,
  { isFirst, testsAlarm }: { readonly isFirst: boolean; readonly testsAlarm: boolean },
): AsyncGenerator<Tried> {
  const { settings, service } = trial;
  if (!isFirst) {
    yield* await checkService(context, trial);
    return yield* testsAlarm ? await testAlarm(context, trial) : [];
  }
  yield* firstRun(context, settings);
  if (service) {
    const names = await passOnVariables(settings, service);
    const text = `it gets ${names.join(", ")} of this shell, through ${service.environment}`;
    if (names.length > 0) yield { what: "service", text, error: undefined };
    const checks = await checkService(context, trial);
    const failed = checks.filter(({ error }) => error);
    // What the system account sees includes the accounts that are left out.
    yield* checks.filter(({ what, error }) => what.startsWith("system") && !error);
    yield* failed.map((one) => (one.what === "service" ? one : { ...one, what: `service, ${one.what}` }));
    if (failed.length === 0)
      yield { what: "service", text: "it passes its checks with its own variables", error: undefined };
  }
  yield* await testAlarm(context, trial);
}

/** Throws if the repository is gone: to make it anew would hide that. */
async function hasBackup({ repository }: AgentSettings): Promise<boolean> {
  const whole = await openConfigured(agentHost, repository);
  const sites = await readSites(whole);
  return (await Promise.all(sites.map((site) => hasBackups(whole, site)))).includes(true);
}

/** Success would tell somebody that a second server is protected, or that a receiver gets alarms. */
function refuseOtherAnswers(
  { file, connection, repository, alarms, wishes }: SetupRequest,
  settings: AgentSettings,
): void {
  const { context, server, user, creds } = serverKeys(connection);
  const connections = [settings.site?.connection, ...settings.accounts.map((one) => one.connection)];
  const isAmong = (name: "context" | "server" | "user" | "creds", given: unknown): boolean =>
    !given || connections.some((one) => withoutUsers(String(one?.[name])) === withoutUsers(String(given)));
  const lacks = Object.entries({
    server: isAmong("context", context) && isAmong("server", server),
    user: isAmong("user", user) && isAmong("creds", creds),
    repository: !repository.repository || placeOf(repository.repository) === placeOf(settings.repository.repository),
    "receiver of alarms": Object.entries(alarms).every(([key, given]) => !given || Reflect.get(settings.alarms, key)),
    "system account": !(wishes.systemContext || wishes.systemCreds) || settings.site !== undefined,
    "way into all accounts": !(wishes.allAccounts || wishes.signingKeys) || settings.site?.allAccounts,
    copy:
      !wishes.copyTo ||
      settings.copies.some((one) => placeOf(one.repository.repository) === placeOf(wishes.copyTo ?? "")),
    heartbeat: !wishes.heartbeat || settings.heartbeat !== undefined,
    RPO: !wishes.rpo || textOf(file).split("\n").includes(`lose at most: ${wishes.rpo}`),
    "user of the web UI":
      !wishes.webUser || `\n${textOf(join(dirname(file), "users"))}`.includes(`\n${wishes.webUser}:`),
  }).find(([, isThere]) => !isThere);
  if (!lacks) return;
  throw new RelightError("USAGE", `${file} does not name this ${lacks[0]}; nothing was changed`, {
    hint: `Edit that file, or remove it and run setup again, which keeps the password and the backups. For a second agent, name a file in another directory with ${Flag.agentConfig}.`,
  });
}

const textOf = (path: string): string => (existsSync(path) ? readFileSync(path, "utf8") : "");
