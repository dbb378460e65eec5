import { existsSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { type AgentSettings, loadSettings } from "../../agent/configuration/settings.ts";
import { identifyConfigured } from "../../agent/configured-site.ts";
import type { Tried } from "../../agent/try-receivers.ts";
import { trySystem } from "../../agent/try-system.ts";
import { asRelightError, RelightError } from "../../errors.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { optionWords } from "../../hints/suggested-commands.ts";
import { selectedContext } from "../../jetstream/connection/nats-context.ts";
import type { ConnectionFlags } from "../../jetstream/connection/resolve-connection-settings.ts";
import { describeRules } from "../../maintenance/retention/describe-rules.ts";
import { readTargets } from "../../repository/reports/targets.ts";
import { Repository } from "../../repository/repository.ts";
import { hasBackups, readSites } from "../../repository/sites/site-list.ts";
import { doubtAbout } from "../../repository/sites/site-questions.ts";
import { storeWords } from "../../repository/store/store-kinds.ts";
import type { EventContext } from "../../system/context.ts";
import { writePrivate } from "../../system/files/write-private.ts";
import { userLine } from "../../web/server/access/passwords.ts";
import { agentHost } from "../agent-host.ts";
import { type RepositoryFlags, repositoryAddress, sameHolder, storeOf } from "../options/repository-options.ts";
import {
  type Answers,
  alarmKeys,
  fileText,
  hasAny,
  type Keys,
  moreKeys,
  placeKeys,
  serverKeys,
  settingsFromAnswers,
  storeKeys,
  type Wishes,
} from "./answers.ts";
import { isCluster, offerAccounts, offerSystem } from "./offer-system.ts";
import { type Questions, usualServer } from "./questions.ts";
import { retentionKeys } from "./retention-keys.ts";
import { secondAddress, serviceFiles } from "./service-files.ts";
import { type TriedPlace, tryCopy, tryPlace, tryReceivers, tryServer } from "./try-answers.ts";
import { addWebUser } from "./web-user.ts";

/** What flags and variables say. */
export interface SetupRequest {
  /** The absolute path of the agent's file. */
  readonly file: string;
  /** A flag has named that file. */
  readonly isNamed: boolean;
  readonly wishes: Wishes;
  readonly testsAlarm: boolean;
  readonly connection: ConnectionFlags;
  readonly repository: RepositoryFlags;
  readonly alarms: Keys;
  readonly dryRun: boolean;
}

type SetupContext = EventContext<Tried>;

/**
 * Gets the answers, and then writes the password, the repository and the agent's file. A run after a kill finds the first
 * two. Without `questions`, it throws the first failure.
 */
export async function makeConfiguration(
  context: SetupContext,
  request: SetupRequest,
  questions: Questions | undefined,
): Promise<AgentSettings> {
  const { file, dryRun } = request;
  const passwordFile = join(dirname(file), "password");
  const { isEmpty, isCopyEmpty, password, ...given } = await gather(context, { ...request, passwordFile }, questions);
  const { place, webUser } = given;
  const [copy] = settingsFromAnswers(given, file).copies;
  if (isEmpty && copy && !isCopyEmpty) {
    const key: RepositoryFlags = password === undefined ? request.repository : { passwordFile };
    const words = optionWords({ passwordFile: key.passwordFile, identity: key.identity });
    const warning = `If the repository was lost, restore from the copy first. List the snapshots in the copy: ${shellCommand`relight snapshots ${{ typed: [...storeWords(copy.repository), ...words] }}`}`;
    context.onEvent?.({
      what: "copy",
      text: "the existing copy may contain backups that are missing from the new repository",
      warning,
      error: undefined,
    });
  }
  const { limitUpload, limitDownload } = request.repository;
  const ignored = optionWords({ limitUpload, limitDownload, timeout: request.connection.timeout });
  if (ignored.length > 0) {
    const text = `${ignored.filter((word) => word.startsWith("--")).join(", ")}: ignored by setup and the agent`;
    context.onEvent?.({
      what: "flags",
      text,
      warning: "The configuration file has no equivalent setting.",
      error: undefined,
    });
  }
  if (dryRun) return settingsFromAnswers(given, file);
  if (password !== undefined) await writePrivate(passwordFile, `${password}\n`);
  const answers = { ...given, place: password === undefined ? place : { ...place, password_file: passwordFile } };
  const { repository, copies } = settingsFromAnswers(answers, file);
  for (const empty of [...(isEmpty ? [{ repository }] : []), ...(isCopyEmpty ? copies : [])])
    await Repository.init(await storeOf(empty.repository), await sameHolder(repository));
  if (webUser) context.onEvent?.({ what: "web UI", text: await addWebUser(dirname(file), webUser), error: undefined });
  const site = place.site ?? (await siteNameFor(context, settingsFromAnswers(answers, file)));
  await writePrivate(serviceFiles(file).unfinished, "Setup did not finish. To resume, run: relight setup\n");
  if (!(await writePrivate(file, fileText({ ...answers, place: { ...answers.place, site } }))))
    throw new RelightError("LOCKED", `another setup process has just created ${file}`, {
      hint: "Rerun setup to check the configuration.",
    });
  context.onEvent?.({ what: "file", text: `created ${file}`, error: undefined });
  if (!isEmpty && (await hasHadAgent(settingsFromAnswers(answers, file)))) {
    context.onEvent?.({
      what: "retention",
      text: "the new configuration file uses default settings, which may differ from those of the agent that previously used this repository",
      warning:
        "The agent deletes expired backups when it starts. Before starting it, copy settings such as `retention`, `exclude` and `targets` from the previous configuration file.",
      error: undefined,
    });
  }
  return await loadSettings(file);
}

async function hasHadAgent(settings: AgentSettings): Promise<boolean> {
  const whole = await agentHost.openRepository(settings.repository);
  for (const site of await readSites(whole)) if (await readTargets(whole.ofSite(site))) return true;
  return false;
}

/**
 * The name of the servers' site. Undefined if they may be another site: a name in the file would answer that question
 * unasked.
 */
async function siteNameFor(context: SetupContext, settings: AgentSettings): Promise<string | undefined> {
  const repository = await agentHost.openRepository(settings.repository);
  const { site, sites } = await identifyConfigured(context, repository, settings, { dryRun: true });
  return doubtAbout(sites, site) || (!site.isNamed && site.restoredFrom && !(await hasBackups(repository, site)))
    ? undefined
    : site.name;
}

async function gather(
  context: SetupContext,
  { file, passwordFile, repository, ...given }: SetupRequest & { readonly passwordFile: string },
  questions: Questions | undefined,
): Promise<Answers & Omit<TriedPlace, "text"> & { readonly isCopyEmpty: boolean }> {
  /** Tries an answer at once, and asks again until one works. */
  async function settle<Result extends { readonly text: string }>(
    what: string,
    attempt: (failure: RelightError | undefined) => Promise<Result>,
  ): Promise<Result> {
    for (let failure: RelightError | undefined; ; ) {
      try {
        const result = await attempt(failure);
        if (result.text) context.onEvent?.({ what, text: result.text, error: undefined });
        return result;
      } catch (error) {
        failure = asRelightError(error);
        if (!questions || failure.code === "CANCELLED" || context.signal?.aborted) throw error;
        context.onEvent?.({ what, text: failure.message, error: failure });
      }
    }
  }

  const isNamed = Boolean(given.connection.server || given.connection.context);
  const selected = isNamed || given.connection.context === false ? undefined : selectedContext(process.env);
  let connection = isNamed
    ? given.connection
    : { ...given.connection, ...(selected ? { context: selected } : { server: usualServer }) };
  const settingsWith = (server: Keys, wishes: Wishes): AgentSettings =>
    settingsFromAnswers({ server, place: {}, alarms: {}, more: moreKeys(wishes) }, file);
  // No question can correct these.
  settingsWith({ server: usualServer }, given.wishes);
  if (given.wishes.retention !== undefined) retentionKeys(given.wishes.retention);
  if (given.wishes.webUser !== undefined) await userLine(given.wishes.webUser, "");
  const { server } = await settle("server", async (failure) => {
    if (questions && (failure || !isNamed)) connection = await questions.server(connection, failure);
    const server = serverKeys(connection, given.wishes);
    return { server, text: await tryServer(context, settingsWith(server, given.wishes)) };
  });
  const { withSystem } = await settle("system account", async (failure) => {
    const { systemContext, systemCreds, ...rest } = given.wishes;
    const asks = questions && (failure || !(systemContext || systemCreds));
    const asked = asks && (await offerSystem(context, settingsWith(server, {}), questions));
    const withSystem = asked ? { ...rest, ...asked } : given.wishes;
    const { site } = settingsWith(server, withSystem);
    return { withSystem, text: site ? await trySystem(context, site) : "" };
  });
  const { wishes, ...servers } = await settle("accounts", async () => {
    const settings = settingsWith(server, withSystem);
    const { wishes: asked, note = "" } =
      questions && settings.site?.allAccounts === false ? await offerAccounts(context, settings, questions) : {};
    const wishes = { ...withSystem, ...asked };
    return {
      wishes,
      isCluster: await isCluster(context, settingsWith(server, wishes)),
      text: asked?.allAccounts ? await tryServer(context, settingsWith(server, wishes)) : note,
    };
  });
  const more = moreKeys({ ...wishes, listen: wishes.listen ?? secondAddress(file) });
  const { place, isEmpty, password } = await settle("place", async (failure) => {
    const address =
      questions && (failure || !repository.repository) ? await questions.place() : repositoryAddress(repository);
    const place = placeKeys(address, repository);
    const ask = questions && (() => questions.repositoryPassword());
    const settings = settingsFromAnswers({ server, place, alarms: {}, more }, file);
    return { place, ...(await tryPlace(settings, { passwordFile, ask }, given.dryRun)) };
  });
  const { copy, isEmpty: isCopyEmpty } = await settle("copy", async (failure) => {
    const address = questions && (failure || !wishes.copyTo) ? await questions.copy() : wishes.copyTo;
    const copy = address ? storeKeys(address, repository) : undefined;
    const settings = settingsFromAnswers({ server, place, alarms: {}, more, copy }, file);
    return { copy, ...(await tryCopy(settings, password, given.dryRun)) };
  });
  const { alarms } = await settle("alarms", async (failure) => {
    const alarms = alarmKeys(questions && (failure || !hasAny(given.alarms)) ? await questions.alarms() : given.alarms);
    // An alarm command runs in the file's directory, which may not exist yet.
    const triedFile = existsSync(dirname(file)) ? file : join(tmpdir(), basename(file));
    return {
      alarms,
      text: await tryReceivers(context, settingsFromAnswers({ server, place, alarms, more }, triedFile)),
    };
  });
  const { webUser } = await settle("web UI", async () => {
    const webUser = wishes.webUser ?? (await questions?.webUser());
    if (webUser !== undefined) await userLine(webUser, "");
    return { webUser, text: "" };
  });
  const { retention } = await settle("retention", async () => {
    const duration = wishes.retention ?? (await questions?.retention());
    if (duration === undefined) return { retention: undefined, text: "" };
    const retention = retentionKeys(duration);
    const { policy } = settingsFromAnswers({ server, place, alarms: {}, more, retention }, file).retention;
    return { retention, text: describeRules(policy) };
  });
  return {
    server,
    place,
    alarms,
    more,
    copy,
    webUser,
    retention,
    isCluster: servers.isCluster,
    isEmpty,
    isCopyEmpty,
    password,
  };
}
