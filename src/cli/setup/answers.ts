import { resolve } from "node:path";
import { stringify } from "yaml";
import { schemaComment } from "../../agent/configuration/schema-comment.ts";
import { type AgentSettings, readSettings } from "../../agent/configuration/settings.ts";
import { isRelightError, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { optionWords } from "../../hints/suggested-commands.ts";
import { expandHome } from "../../jetstream/connection/file-reference.ts";
import type { ConnectionFlags } from "../../jetstream/connection/resolve-connection-settings.ts";
import { namesKey } from "../../repository/not-encrypted.ts";
import { isStoreUrl, storeOptions } from "../../repository/store/store-kinds.ts";
import { requirePath } from "../../system/files/require-path.ts";
import type { RepositoryFlags } from "../options/repository-options.ts";
import type { RetentionKeys } from "./retention-keys.ts";

/** Keys of the agent's file, with their values. */
export type Keys = Readonly<Record<string, string | boolean | readonly string[] | undefined>>;

/** What a person has said, as the agent's file will say it. */
export interface Answers {
  readonly server: Keys;
  readonly place: Keys;
  readonly alarms: Keys;
  /** The system account, all accounts, the RPO and the heartbeat. */
  readonly more?: Keys | undefined;
  /** The place of a second copy. */
  readonly copy?: Keys | undefined;
  readonly webUser?: string | undefined;
  /** The keys below `retention`. Undefined: the default. */
  readonly retention?: RetentionKeys | false | undefined;
  /** A map, because the order of the patterns matters. */
  readonly targets?: ReadonlyMap<string, { readonly retention: RetentionKeys }> | undefined;
  /** The second copy's own rules. */
  readonly copyRetention?: RetentionKeys | undefined;
  /** The servers are a cluster, so their streams may have replicas to compare. */
  readonly isCluster?: boolean | undefined;
}

/** What setup offers beyond the three questions, as flags say it. */
export interface Wishes {
  readonly systemContext?: string | undefined;
  readonly systemCreds?: string | undefined;
  readonly accountContext?: readonly string[] | undefined;
  readonly allAccounts?: boolean | undefined;
  readonly signingKeys?: string | undefined;
  readonly exclude?: readonly string[] | undefined;
  readonly listen?: string | undefined;
  readonly rpo?: string | undefined;
  readonly retention?: string | undefined;
  readonly heartbeat?: string | undefined;
  readonly copyTo?: string | undefined;
  readonly webUser?: string | undefined;
}

export function contextKey(context: string | false | undefined): string | undefined {
  if (!context) return undefined;
  return /\.json$/i.test(context) ? absolute(context) : context;
}

export const moreKeys = (wishes: Wishes): Keys => ({
  system_context: contextKey(wishes.systemContext),
  system_creds: absolute(wishes.systemCreds),
  all_accounts: wishes.allAccounts,
  signing_keys: absolute(wishes.signingKeys),
  exclude: wishes.exclude?.length ? wishes.exclude : undefined,
  listen: wishes.listen,
  heartbeat: wishes.heartbeat,
  rpo: wishes.rpo,
});

/** The agent runs commands in other directories than the one that a person is in. */
const placed = (command: string | undefined): string | undefined =>
  command?.replace(/^\.\.?\/[\w./-]+(?=\s|$)/, (program) => shellCommand`${resolve(program)}`);

export const alarmKeys = (given: Keys): Keys =>
  typeof given.command === "string" ? { ...given, command: placed(given.command) } : given;

/** The file is in another directory than the person. */
export function absolute(path: string | undefined): string | undefined {
  if (path) requirePath(path, "USAGE", "a password, key or certificate");
  return path ? resolve(expandHome(path)) : undefined;
}

/** Throws USAGE for a flag that the file has no key for. */
export function serverKeys(flags: ConnectionFlags, { accountContext = [] }: Wishes): Keys {
  const { context, server, user, password, token, jwt, seed, inboxPrefix, jsApiPrefix } = flags;
  const [other] = optionWords({ jwt, seed, inboxPrefix, jsApiPrefix });
  if (other) {
    const hint = `Save the option in a nats CLI context, and pass the context with ${Flag.context}.`;
    throw new RelightError("USAGE", `${other} is not supported in the configuration file`, { hint });
  }
  if (accountContext.length > 0 && !context && server) {
    const text = `${Flag.accountContext} cannot be combined with ${Flag.server} or NATS_URL in setup`;
    throw new RelightError("USAGE", text, { hint: `Specify the first account with ${Flag.context}.` });
  }
  const contexts = [...new Set([context, ...accountContext].flatMap((one) => contextKey(one) ?? []))];
  return {
    context: contexts.length > 1 ? contexts : contexts[0],
    server,
    ...(password ? { user, password, token } : { token: user ?? token }),
    creds: absolute(flags.creds),
    nkey: absolute(flags.nkey),
    tls_ca: absolute(flags.tlsca),
    tls_cert: absolute(flags.tlscert),
    tls_key: absolute(flags.tlskey),
    tls_first: flags.tlsfirst,
    js_domain: flags.jsDomain,
  };
}

/** A place with the settings of its store. Those from variables go into the file too, so that commands find them. */
export function storeKeys(place: string, flags: RepositoryFlags): Keys {
  const own = storeOptions.filter(({ key, words }) => key && !key.onlyForCopies && place.startsWith(`${words[0]}:`));
  const settings = own.map(({ name, words, variables = [] }) => {
    return [words.join("_"), flags[name] ?? variables.map((variable) => process.env[variable]).findLast(Boolean)];
  });
  return { repository: isStoreUrl(place) ? place : absolute(place), ...Object.fromEntries(settings) };
}

/** The repository's place, key and site. */
export function placeKeys(place: string, flags: RepositoryFlags): Keys {
  return {
    ...storeKeys(place, flags),
    password_file: absolute(flags.passwordFile),
    password_command: placed(flags.passwordCommand),
    identity: flags.identity?.flatMap((path) => absolute(path) ?? []),
    site: typeof flags.site === "string" ? flags.site : undefined,
  };
}

/**
 * Treats RELIGHT_PASSWORD_FILE and RELIGHT_PASSWORD_COMMAND like their flags. The new configuration file then refers
 * to the same source, and setup does not copy the password to disk.
 */
export function withPasswordVariables(flags: RepositoryFlags, environment: NodeJS.ProcessEnv): RepositoryFlags {
  if (namesKey(flags)) return flags;
  const { RELIGHT_PASSWORD_FILE: passwordFile, RELIGHT_PASSWORD_COMMAND: passwordCommand } = environment;
  // Reading the password rejects this combination.
  if (passwordFile && passwordCommand) return flags;
  if (passwordFile) return { ...flags, passwordFile };
  return passwordCommand ? { ...flags, passwordCommand } : flags;
}

export const hasAny = (keys: Keys): boolean => Object.values(keys).some(Boolean);

/** The agent's file, in a few lines. Pure. */
export function fileText(answers: Answers): string {
  const { server, place, alarms, more, copy, webUser, retention, targets, copyRetention, isCluster } = answers;
  // The file would take a dollar sign for a variable. In a command, that is left to the shell.
  const literal = (key: string, value: unknown): unknown =>
    typeof value === "string" && !key.endsWith("command")
      ? value.replace(/^\$(?=[a-z_]\w*$)|\$(?=\{)/gi, "$$$$")
      : value;
  const keys = {
    ...server,
    ...place,
    ...more,
    rpo: more?.rpo ?? "15m",
    retention,
    targets,
    verify_replicas: isCluster ? { every: "1h", read: "1GiB" } : undefined,
    copies: copy && { offsite: { ...copy, ...copyRetention } },
    alarms: hasAny(alarms) ? alarms : undefined,
    web: webUser ? { users_file: "users", allow: ["restore"] } : undefined,
  };
  const header = "# Generated by relight setup. To list all keys, run: relight agent example\n";
  return schemaComment() + header + stringify(keys, literal, { lineWidth: 0 });
}

/** Reads the answers as the agent will, so that what is tried is what is written. Throws USAGE. */
export function settingsFromAnswers(answers: Answers, file: string): AgentSettings {
  try {
    return readSettings(fileText({ ...answers, place: { repository: ".", ...answers.place } }), file);
  } catch (error) {
    if (!isRelightError(error, "CONFIGURATION_INVALID")) throw error;
    const faults = error.context.faults as readonly { readonly text: string }[];
    throw new RelightError("USAGE", faults.map(({ text }) => text).join("; "), {
      hint: "Correct the value and retry.",
    });
  }
}
