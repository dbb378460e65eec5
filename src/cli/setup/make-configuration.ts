import { dirname, join } from "node:path";
import { type AgentSettings, loadSettings } from "../../agent/configuration/settings.ts";
import { identifyConfigured } from "../../agent/configured-site.ts";
import type { Tried } from "../../agent/try-receivers.ts";
import { newSiteOf } from "../../backup/site/first-backup.ts";
import { RelightError } from "../../errors.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { optionWords } from "../../hints/suggested-commands.ts";
import { defaultKeyName } from "../../repository/keys/key-names.ts";
import { readTargets } from "../../repository/reports/targets.ts";
import { Repository } from "../../repository/repository.ts";
import { hasBackups, readSites } from "../../repository/sites/site-list.ts";
import { doubtAbout } from "../../repository/sites/site-questions.ts";
import { storeWords } from "../../repository/store/store-kinds.ts";
import type { EventContext } from "../../system/context.ts";
import { writePrivate } from "../../system/files/write-private.ts";
import { agentHost } from "../agent-host.ts";
import { givenUnlock, type RepositoryFlags, sameHolder, storeOf, trustOf } from "../options/repository-options.ts";
import { fileText, settingsFromAnswers } from "./answers.ts";
import { gatherAnswers, type SetupRequest } from "./gather-answers.ts";
import type { Questions } from "./questions.ts";
import { serviceFiles } from "./service-files.ts";
import { addWebUser } from "./web-user.ts";

export type { SetupRequest };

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
  const interview = { context, request: { ...request, passwordFile }, questions };
  const { isEmpty, isCopyEmpty, password, hasRecordedPolicy, ...gathered } = await gatherAnswers(interview);
  const { place, webUser } = gathered;
  const [copy] = settingsFromAnswers(gathered, file).copies;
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
  if (dryRun) return settingsFromAnswers(gathered, file);
  if (password !== undefined) await writePrivate(passwordFile, `${password}\n`);
  const answers = { ...gathered, place: password === undefined ? place : { ...place, password_file: passwordFile } };
  const { repository, copies } = settingsFromAnswers(answers, file);
  const locations = [
    { settings: repository, isEmpty },
    ...copies.map((one) => ({ settings: one.repository, isEmpty: isCopyEmpty })),
  ];
  for (const location of locations) {
    const store = await storeOf(location.settings);
    const opened = location.isEmpty
      ? await Repository.init(store, { ...(await sameHolder(repository)), name: defaultKeyName() })
      : await Repository.open(store, (await givenUnlock(location.settings)) ?? {});
    // Naming a repository in a new setup confirms it.
    await (await trustOf(location.settings)).remember(opened);
  }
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
      what: hasRecordedPolicy ? "file" : "retention",
      text: `${hasRecordedPolicy ? "apart from retention, " : ""}the new configuration file uses default settings, which may differ from those of the agent that previously used this repository`,
      warning: hasRecordedPolicy
        ? "Copy settings such as `exclude`, `rpo` and `expect_deletions` from the previous configuration file."
        : "The agent deletes expired backups when it starts. Before starting it, copy settings such as `retention`, `exclude` and `targets` from the previous configuration file.",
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
  const found = await identifyConfigured(context, repository, settings, { dryRun: true });
  if ((await newSiteOf(repository, found))?.formerSite !== undefined) return undefined;
  const { site, sites } = found;
  return doubtAbout(sites, site) || (!site.isNamed && site.restoredFrom && !(await hasBackups(repository, site)))
    ? undefined
    : site.name;
}
