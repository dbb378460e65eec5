import { existsSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { withoutUsers } from "../../agent/configuration/accounts.ts";
import type { AgentSettings } from "../../agent/configuration/settings.ts";
import type { Tried } from "../../agent/try-receivers.ts";
import { trySystem } from "../../agent/try-system.ts";
import { asRelightError, type RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { selectedContext } from "../../jetstream/connection/nats-context.ts";
import type { ConnectionFlags } from "../../jetstream/connection/resolve-connection-settings.ts";
import { describeRules } from "../../maintenance/retention/describe-rules.ts";
import type { EventContext } from "../../system/context.ts";
import { shortNameList } from "../../text/text.ts";
import { userLine } from "../../web/server/access/passwords.ts";
import { urlOf } from "../options/configured-connection.ts";
import { type RepositoryFlags, repositoryAddress } from "../options/repository-options.ts";
import { serverOfSystemContext } from "../options/system-context-server.ts";
import {
  type Answers,
  alarmKeys,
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
import { type RecordedRetention, readRecordedRetention } from "./recorded-retention.ts";
import { keysOfRules, retentionKeys } from "./retention-keys.ts";
import { secondAddress } from "./service-files.ts";
import { type TriedPlace, tryCopy, tryPlace, tryReceivers, tryServer } from "./try-answers.ts";

/** What flags and variables say. */
export interface SetupRequest {
  /** The absolute path of the configuration file. */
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

interface Interview {
  readonly context: EventContext<Tried>;
  readonly request: SetupRequest & { readonly passwordFile: string };
  /** Undefined if setup is not interactive. */
  readonly questions: Questions | undefined;
}

/**
 * Collects the settings from flags, asks for the missing ones, and tests each before it continues. Without `questions`,
 * it throws the first failure.
 */
export async function gatherAnswers(
  interview: Interview,
): Promise<
  Answers & Omit<TriedPlace, "text"> & { readonly isCopyEmpty: boolean; readonly hasRecordedPolicy: boolean }
> {
  const { request } = interview;
  await validateFlags(request);
  const { server } = await chooseServer(interview);
  const system = await chooseSystemAccount(interview, server);
  const { wishes, isCluster } = await chooseAccounts(interview, server, system.wishes);
  const more = moreKeys({ ...wishes, listen: wishes.listen ?? secondAddress(request.file) });
  const { place, isEmpty, password } = await chooseRepository(interview, server, more);
  const basics = { server, place, alarms: {}, more };
  const { copy, isEmpty: isCopyEmpty } = await chooseCopy(interview, basics, wishes, password);
  const { alarms } = await chooseAlarms(interview, basics);
  const { webUser } = await chooseWebUser(interview, wishes);
  const settings = settingsFromAnswers({ ...basics, copy }, request.file);
  const recorded = isEmpty ? {} : await readRecordedRetention(interview.context, settings, password);
  const { text: _text, ...retention } = await chooseRetention(interview, basics, wishes, recorded);
  const hasRecordedPolicy = recorded.policy !== undefined;
  return {
    ...basics,
    ...retention,
    alarms,
    copy,
    webUser,
    isCluster,
    isEmpty,
    isCopyEmpty,
    password,
    hasRecordedPolicy,
  };
}

/** Runs one step and reports its `text` and `notes`. An interactive setup repeats the step, with its last failure, until it works. */
async function untilValid<Result extends { readonly text: string; readonly notes?: readonly Tried[] }>(
  { context, questions }: Interview,
  what: string,
  attempt: (failure: RelightError | undefined) => Promise<Result>,
): Promise<Result> {
  let failure: RelightError | undefined;
  for (;;) {
    try {
      const result = await attempt(failure);
      if (result.text) context.onEvent?.({ what, text: result.text, error: undefined });
      for (const note of result.notes ?? []) context.onEvent?.(note);
      return result;
    } catch (error) {
      failure = asRelightError(error);
      if (!questions || failure.code === "CANCELLED" || context.signal?.aborted) throw error;
      context.onEvent?.({ what, text: failure.message, error: failure });
    }
  }
}

const connectionSettings = ({ file }: SetupRequest, server: Keys, wishes: Wishes): AgentSettings =>
  settingsFromAnswers({ server, place: {}, alarms: {}, more: moreKeys(wishes) }, file);

/** Fails early for invalid flags that no question could correct. */
async function validateFlags(request: SetupRequest): Promise<void> {
  const { wishes } = request;
  connectionSettings(request, { server: usualServer }, wishes);
  if (wishes.retention !== undefined) retentionKeys(wishes.retention);
  if (wishes.webUser !== undefined) await userLine(wishes.webUser, "");
}

/**
 * The connection if no flag or variable names a server. A system context comes before the default address. With all
 * accounts it also comes before a selected context on other servers, which may be another site.
 */
export function withDefaultServer({
  connection: flags,
  wishes,
}: Pick<SetupRequest, "connection" | "wishes">): ConnectionFlags {
  const context = flags.context === false ? undefined : selectedContext(process.env);
  const system = serverOfSystemContext(wishes.systemContext);
  const isOtherSite = wishes.allAccounts && system && withoutUsers(urlOf({ context }) ?? "") !== system.server;
  if (context && !isOtherSite) return { ...flags, context };
  const [firstAccount] = wishes.accountContext ?? [];
  if (firstAccount) return { ...(!urlOf({ context: firstAccount }) && system), ...flags, context: firstAccount };
  // With signing keys, the file needs no copy of the context's settings, and follows later changes to them.
  if (system && wishes.allAccounts && wishes.signingKeys && !hasAny(serverKeys(flags, {}))) return flags;
  return { ...system, ...flags, server: system?.server ?? usualServer };
}

function chooseServer(interview: Interview) {
  const { context, request, questions } = interview;
  const isNamed = Boolean(request.connection.server || request.connection.context);
  let connection = isNamed ? request.connection : withDefaultServer(request);
  const isSpecified = isNamed || Boolean(request.wishes.allAccounts && request.wishes.systemContext);
  return untilValid(interview, "server", async (failure) => {
    if (questions && (failure || !isSpecified)) connection = await questions.server(connection, failure);
    const server = serverKeys(connection, request.wishes);
    return { server, ...(await tryServer(context, connectionSettings(request, server, request.wishes))) };
  });
}

function chooseSystemAccount(interview: Interview, server: Keys) {
  const { context, request, questions } = interview;
  const { systemContext, systemCreds, ...otherWishes } = request.wishes;
  const isSpecified = Boolean(systemContext || systemCreds);
  return untilValid(interview, "system account", async (failure) => {
    const shouldAsk = questions && (failure || !isSpecified);
    // The system context may be all that names the servers.
    const known = hasAny(server) ? {} : request.wishes;
    const answer = shouldAsk && (await offerSystem(context, connectionSettings(request, server, known), questions));
    const wishes = answer ? { ...otherWishes, ...answer } : request.wishes;
    const { site } = connectionSettings(request, server, wishes);
    return { wishes, text: site ? await trySystem(context, site) : "" };
  });
}

function chooseAccounts(interview: Interview, server: Keys, earlierWishes: Wishes) {
  const { context, request, questions } = interview;
  return untilValid(interview, "accounts", async () => {
    const settings = connectionSettings(request, server, earlierWishes);
    const shouldAsk = questions && settings.site?.allAccounts === false;
    const { wishes: answer, note = "" } = shouldAsk ? await offerAccounts(context, settings, questions) : {};
    const wishes = { ...earlierWishes, ...answer };
    return {
      wishes,
      isCluster: await isCluster(context, connectionSettings(request, server, wishes)),
      ...(answer?.allAccounts ? await tryServer(context, connectionSettings(request, server, wishes)) : { text: note }),
    };
  });
}

function chooseRepository(interview: Interview, server: Keys, more: Keys) {
  const { request, questions } = interview;
  const { repository: flags, file, passwordFile, dryRun } = request;
  return untilValid(interview, "repository", async (failure) => {
    const shouldAsk = questions && (failure || !flags.repository);
    const place = placeKeys(shouldAsk ? await questions.place() : repositoryAddress(flags), flags);
    const ask = questions && (() => questions.repositoryPassword());
    const settings = settingsFromAnswers({ server, place, alarms: {}, more }, file);
    return { place, ...(await tryPlace(settings, { passwordFile, ask }, dryRun)) };
  });
}

function chooseCopy(interview: Interview, basics: Answers, { copyTo }: Wishes, password: string | undefined) {
  const { request, questions } = interview;
  return untilValid(interview, "copy", async (failure) => {
    const shouldAsk = questions && (failure || !copyTo);
    const address = shouldAsk ? await questions.copy() : copyTo;
    const copy = address ? storeKeys(address, request.repository) : undefined;
    const settings = settingsFromAnswers({ ...basics, copy }, request.file);
    return { copy, ...(await tryCopy(settings, password, request.dryRun)) };
  });
}

function chooseAlarms(interview: Interview, basics: Answers) {
  const { context, request, questions } = interview;
  const { file } = request;
  return untilValid(interview, "alarms", async (failure) => {
    const shouldAsk = questions && (failure || !hasAny(request.alarms));
    const alarms = alarmKeys(shouldAsk ? await questions.alarms() : request.alarms);
    // An alarm command runs in the file's directory, which may not exist yet.
    const testFile = existsSync(dirname(file)) ? file : join(tmpdir(), basename(file));
    return { alarms, text: await tryReceivers(context, settingsFromAnswers({ ...basics, alarms }, testFile)) };
  });
}

function chooseWebUser(interview: Interview, wishes: Wishes) {
  return untilValid(interview, "web UI", async () => {
    const webUser = wishes.webUser ?? (await interview.questions?.webUser());
    if (webUser !== undefined) await userLine(webUser, "");
    return { webUser, text: "" };
  });
}

/** A recorded policy is kept, because the agent deletes by the new file at once. The flag replaces its global rules. */
function chooseRetention(interview: Interview, basics: Answers, wishes: Wishes, recorded: RecordedRetention) {
  const { policy, ofCopy } = recorded;
  const streamKeys = (policy?.perStream ?? []).map(
    (rules) => [rules.match, { retention: keysOfRules(rules) }] as const,
  );
  const recordedKeys = policy === null ? false : policy && keysOfRules(policy);
  const copyKeys = ofCopy ? keysOfRules(ofCopy) : undefined;
  const kept = {
    targets: streamKeys.length > 0 ? new Map(streamKeys) : undefined,
    copyRetention: isDeepStrictEqual(copyKeys, recordedKeys) ? undefined : copyKeys,
  };
  const ofStreams =
    streamKeys.length > 0 ? `, with recorded rules for ${shortNameList(streamKeys.map(([match]) => match))}` : "";
  const recordedText = describeRules(policy ?? undefined);
  return untilValid<Pick<Answers, "retention" | "targets" | "copyRetention"> & { text: string }>(
    interview,
    "retention",
    async () => {
      if (wishes.retention === undefined && policy !== undefined)
        return { ...kept, retention: recordedKeys, text: `${recordedText} (recorded in the repository)${ofStreams}` };
      const duration = wishes.retention ?? (await interview.questions?.retention());
      if (duration === undefined) return { ...kept, text: "" };
      const retention = retentionKeys(duration);
      const chosen = settingsFromAnswers({ ...basics, retention }, interview.request.file).retention.policy;
      if (policy !== undefined && !isDeepStrictEqual(keysOfRules(chosen), recordedKeys)) {
        interview.context.onEvent?.({
          what: "retention",
          text: `${Flag.retention} replaces the recorded policy, which ${recordedText}`,
          warning: "The agent deletes expired backups when it starts. Check `retention` in the new file first.",
          error: undefined,
        });
      }
      return { ...kept, retention, text: describeRules(chosen) + ofStreams };
    },
  );
}
