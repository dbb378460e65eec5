import { existsSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { type AgentSettings, loadSettings } from "../../agent/configuration/settings.ts";
import { identifyConfigured } from "../../agent/configured-site.ts";
import type { Tried } from "../../agent/try-receivers.ts";
import { asRelightError, RelightError } from "../../errors.ts";
import { selectedContext } from "../../jetstream/connection/nats-context.ts";
import type { ConnectionFlags } from "../../jetstream/connection/resolve-connection-settings.ts";
import { Repository } from "../../repository/repository.ts";
import { hasBackups } from "../../repository/sites/site-list.ts";
import { doubtAbout } from "../../repository/sites/site-questions.ts";
import type { EventContext } from "../../system/context.ts";
import { writePrivate } from "../../system/files/write-private.ts";
import { agentHost } from "../agent-host.ts";
import { type RepositoryFlags, repositoryAddress, sameHolder, storeOf } from "../options/repository-options.ts";
import { type Answers, fileText, hasAny, type Keys, placeKeys, serverKeys, settingsOf } from "./answers.ts";
import { type Questions, usualServer } from "./questions.ts";
import { type TriedPlace, tryPlace, tryReceivers, tryServer } from "./try-answers.ts";

/** What flags and variables say. */
export interface SetupRequest {
  /** The absolute path of the agent's file. */
  readonly file: string;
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
  const { server, place, alarms, isEmpty, password } = await gather(context, { ...request, passwordFile }, questions);
  if (dryRun) return settingsOf({ server, place, alarms }, file);
  if (password !== undefined) await writePrivate(passwordFile, `${password}\n`);
  const answers = {
    server,
    alarms,
    place: password === undefined ? place : { ...place, "password file": passwordFile },
  };
  const { repository } = settingsOf(answers, file);
  if (isEmpty) await Repository.init(await storeOf(repository), await sameHolder(repository));
  const site = place.site ?? (await siteNameFor(context, settingsOf(answers, file)));
  if (!(await writePrivate(file, fileText({ ...answers, place: { ...answers.place, site } }))))
    throw new RelightError("LOCKED", `another run has just written ${file}`, { hint: "Run this again to check it." });
  context.onEvent?.({ what: "file", text: file, error: undefined });
  return await loadSettings(file);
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
): Promise<Answers & TriedPlace> {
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
  const { server } = await settle("server", async (failure) => {
    if (questions && (failure || !isNamed)) connection = await questions.server(connection, failure);
    const server = serverKeys(connection);
    return { server, text: await tryServer(context, settingsOf({ server, place: {}, alarms: {} }, file)) };
  });
  const { place, ...tried } = await settle("place", async (failure) => {
    const address =
      questions && (failure || !repository.repository) ? await questions.place() : repositoryAddress(repository);
    const place = placeKeys(address, repository);
    const ask = questions && (() => questions.repositoryPassword());
    return {
      place,
      ...(await tryPlace(settingsOf({ server, place, alarms: {} }, file), { passwordFile, ask }, given.dryRun)),
    };
  });
  const { alarms } = await settle("alarms", async (failure) => {
    const alarms = questions && (failure || !hasAny(given.alarms)) ? await questions.alarms() : given.alarms;
    // An alarm command runs in the file's directory, which may not exist yet.
    const triedFile = existsSync(dirname(file)) ? file : join(tmpdir(), basename(file));
    return { alarms, text: await tryReceivers(context, settingsOf({ server, place, alarms }, triedFile)) };
  });
  return { server, place, alarms, ...tried };
}
