import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { withoutUsers } from "../../agent/configuration/accounts.ts";
import type { AgentSettings, RepositorySettings } from "../../agent/configuration/settings.ts";
import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import type { ConnectionFlags } from "../../jetstream/connection/resolve-connection-settings.ts";
import { storeOptions } from "../../repository/store/store-kinds.ts";
import { urlOf } from "../options/configured-connection.ts";
import { findConfigured } from "../options/configured-locations.ts";
import { absolute, alarmKeys, contextKey, moreKeys, placeKeys, serverKeys, settingsFromAnswers } from "./answers.ts";
import type { SetupRequest } from "./make-configuration.ts";
import { usualServer } from "./questions.ts";
import { retentionKeys } from "./retention-keys.ts";

/**
 * Throws USAGE if a later run has an answer that the file lacks. Success would tell somebody that a second server or
 * account is protected, or that a new receiver gets alarms.
 */
export function refuseOtherAnswers(request: SetupRequest, settings: AgentSettings): void {
  const { file } = request;
  const answers = { ...ofConnection(request, settings), ...ofOthers(request, settings) };
  const [lacking] = Object.entries(answers).find(([, isThere]) => !isThere) ?? [];
  if (!lacking) return;
  const from = lacking === "server" && request.connection.server === process.env.NATS_URL && process.env.NATS_URL;
  const setting = from ? "server (NATS_URL)" : lacking;
  throw new RelightError("USAGE", `the specified ${setting} does not match ${file}; no changes were made`, {
    hint:
      "Edit the configuration file, or delete it and rerun setup. The password and existing backups are kept.\n" +
      `To add accounts when you rerun setup, pass ${Flag.accountContext}.\n` +
      `To set up a second agent, use another repository and pass ${Flag.agentConfig} with a file in another directory.`,
  });
}

/** Whether the file has each answer, by its name. */
type Answered = Readonly<Record<string, boolean>>;

function ofConnection({ file, connection, wishes }: SetupRequest, settings: AgentSettings): Answered {
  const given = serverKeys(connection, {});
  const isNamed = Boolean(given.context || given.server);
  const server = isNamed ? given : { ...given, server: usualServer };
  const wanted: ConnectionFlags =
    settingsFromAnswers({ server, place: {}, alarms: {} }, file).accounts[0]?.connection ?? {};
  const known = [settings.site?.connection, ...settings.accounts.map((one) => one.connection)].map(
    (one): ConnectionFlags | undefined => one && { ...one, server: urlOf(one) },
  );
  const has = (name: keyof ConnectionFlags, form = (text: string) => text): boolean =>
    !wanted[name] || known.some((one) => form(String(one?.[name])) === form(String(wanted[name])));
  const hasUserInUrl = userIn(wanted.server ?? "") === "" || has("server", userIn);
  return {
    server: !isNamed || (has("context") && has("server", withoutUsers)),
    account: (wishes.accountContext ?? []).every((name) => known.some((one) => one?.context === contextKey(name))),
    user: hasUserInUrl && (["user", "token", "creds", "nkey", "tlscert"] as const).every((name) => has(name)),
    password: has("password") && (passwordIn(wanted.server ?? "") === "" || has("server", passwordIn)),
    "JetStream domain": has("jsDomain"),
    "CA certificate": has("tlsca"),
  };
}

/** The user or the token in an address. */
const userIn = (server: string): string => /^(?:\w+:\/\/)?([^:@]*)[^@]*@/.exec(server)?.[1] ?? "";

const passwordIn = (server: string): string => /^(?:\w+:\/\/)?[^:@]*:([^@]*)@/.exec(server)?.[1] ?? "";

function ofOthers({ file, repository, alarms, wishes }: SetupRequest, settings: AgentSettings): Answered {
  // The agent's own reading makes both sides comparable.
  const more = moreKeys({
    heartbeat: wishes.heartbeat,
    exclude: wishes.exclude,
    rpo: wishes.rpo,
    listen: wishes.listen,
  });
  const retention = wishes.retention === undefined ? undefined : retentionKeys(wishes.retention);
  const wanted = settingsFromAnswers(
    { server: { server: usualServer }, place: {}, alarms: alarmKeys(alarms), more, retention },
    file,
  );
  const isAmong = (some: unknown, all: unknown): boolean =>
    [some ?? []].flat().every((one) => [all].flat().some((other) => isDeepStrictEqual(one, other)));
  const isPlace = (given: string | undefined, known: RepositorySettings): boolean =>
    !given || findConfigured([known], { repository: given }) !== undefined;
  const { system_context: context, system_creds: creds, signing_keys: keys } = moreKeys(wishes);
  const { site, copies } = settings;
  const users = join(dirname(file), "users");
  return {
    repository: isPlace(repository.repository, settings.repository),
    site: typeof repository.site !== "string" || repository.site === settings.siteName,
    "storage option": storeOptions.every(({ name }) =>
      isAmong(
        repository[name],
        [settings, ...copies].map((one) => one.repository[name]),
      ),
    ),
    "password command": isAmong(placeKeys(".", repository).password_command, settings.repository.passwordCommand),
    "listen address": !wishes.listen || isDeepStrictEqual(wanted.listen, settings.listen),
    "password file": isAmong(absolute(repository.passwordFile), settings.repository.passwordFile),
    "notification channel": Object.entries(wanted.alarms).every(([key, one]) =>
      isAmong(one, Reflect.get(settings.alarms, key)),
    ),
    "system account": isAmong(context, site?.systemContext) && isAmong(creds, site?.systemCreds),
    [`${Flag.allAccounts} or ${Flag.signingKeys} option`]:
      isAmong(wishes.allAccounts, site?.allAccounts) && isAmong(keys, site?.signingKeys),
    "off-site copy": !wishes.copyTo || copies.some((one) => isPlace(wishes.copyTo, one.repository)),
    "heartbeat URL": isAmong(wanted.heartbeat, settings.heartbeat),
    "exclude pattern": isAmong(wanted.targets.exclude, settings.targets.exclude),
    "retention period": !retention || wanted.retention.policy.daily === settings.retention.policy.daily,
    RPO: !wishes.rpo || wanted.targets.loseAtMostMs === settings.targets.loseAtMostMs,
    "web UI user":
      !wishes.webUser || (existsSync(users) && `\n${readFileSync(users, "utf8")}`.includes(`\n${wishes.webUser}:`)),
  };
}
