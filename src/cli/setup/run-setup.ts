import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { openConfigured } from "../../agent/agent-host.ts";
import { withoutUsers } from "../../agent/configuration/accounts.ts";
import { type AgentSettings, loadSettings } from "../../agent/configuration/settings.ts";
import type { Tried } from "../../agent/try-receivers.ts";
import { trySettings } from "../../agent/try-settings.ts";
import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { hasBackups, readSites } from "../../repository/sites/site-list.ts";
import { isStoreUrl } from "../../repository/store/store-kinds.ts";
import { writePrivate } from "../../system/files/write-private.ts";
import { agentHost } from "../agent-host.ts";
import { placeOf } from "../options/take-from-configuration.ts";
import type { FinishedSetup } from "../output/setup-report.ts";
import type { CommandContext } from "../perform-command.ts";
import { serverKeys } from "./answers.ts";
import { firstRun } from "./first-run.ts";
import { makeConfiguration, type SetupRequest } from "./make-configuration.ts";
import { Questions } from "./questions.ts";
import { serviceFiles, unitText, valuesText } from "./service-files.ts";

/** Sets Relight up. If the agent's file is there, it only checks that. Throws what an answer's trial throws. */
export async function runSetup(
  context: CommandContext<Tried>,
  request: SetupRequest,
  asks: boolean,
): Promise<FinishedSetup> {
  const { file } = request;
  const { signal, clock, onEvent } = context;
  const { unit, values, environment } = serviceFiles(file);
  const isNew = !existsSync(file);
  if (isNew && asks && !process.stdin.isTTY) {
    throw new RelightError("USAGE", "setup asks questions, and there is no terminal", {
      hint: "Give the answers as flags: relight setup --yes -s <url> -r <place>",
    });
  }
  const questions = asks ? new Questions(signal) : undefined;
  const settings = await (isNew ? makeConfiguration(context, request, questions) : loadSettings(file));
  if (!isNew) refuseOtherAnswers(request, settings);
  if (request.dryRun) return { isNew, settings, tried: [], environment, unit: undefined, values: undefined };
  if (isNew) {
    await writePrivate(unit, unitText(file));
    // Pods cannot reach a directory of this host.
    if (isStoreUrl(settings.repository.repository))
      await writePrivate(values, valuesText(await readFile(file, "utf8")));
  }
  const tried: Tried[] = [];
  // The first run may have been stopped before its backup.
  const isFirst = isNew || (existsSync(unit) && !(await hasBackup(settings)));
  for await (const one of isFirst
    ? firstRun(context, settings)
    : await trySettings({ signal, clock }, settings, agentHost)) {
    tried.push(one);
    onEvent(one);
  }
  const ifThere = (path: string): string | undefined => (existsSync(path) ? path : undefined);
  return { isNew: isFirst, settings, tried, environment, unit: ifThere(unit), values: ifThere(values) };
}

/** Throws if the repository is gone: to make it anew would hide that. */
async function hasBackup({ repository }: AgentSettings): Promise<boolean> {
  const whole = await openConfigured(agentHost, repository);
  const sites = await readSites(whole);
  return (await Promise.all(sites.map((site) => hasBackups(whole, site)))).includes(true);
}

/** Success would tell somebody that a second server is protected, or that a receiver gets alarms. */
function refuseOtherAnswers({ file, connection, repository, alarms }: SetupRequest, settings: AgentSettings): void {
  const { context, server, user, creds } = serverKeys(connection);
  const isAmong = (name: "context" | "server" | "user" | "creds", given: unknown): boolean =>
    !given ||
    settings.accounts.some((one) => withoutUsers(String(one.connection[name])) === withoutUsers(String(given)));
  const lacks = Object.entries({
    server: isAmong("context", context) && isAmong("server", server),
    user: isAmong("user", user) && isAmong("creds", creds),
    repository: !repository.repository || placeOf(repository.repository) === placeOf(settings.repository.repository),
    "receiver of alarms": Object.entries(alarms).every(([key, given]) => !given || Reflect.get(settings.alarms, key)),
  }).find(([, isThere]) => !isThere);
  if (!lacks) return;
  throw new RelightError("USAGE", `${file} does not name this ${lacks[0]}; nothing was changed`, {
    hint: `Edit that file. For a second agent, name a file in another directory with ${Flag.agentConfig}.`,
  });
}
