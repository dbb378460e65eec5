import { asRelightError } from "../../errors.ts";
import { withOwnLabels } from "../../jetstream/accounts/logins.ts";
import {
  type ConnectionFlags,
  resolveConnectionSettings,
} from "../../jetstream/connection/resolve-connection-settings.ts";
import type { ConfigurationText } from "./configuration-text.ts";
import type { accountKeys } from "./keys.ts";
import type { Values } from "./kinds.ts";

export interface AccountSettings {
  /** For people, until the account has told its name: "context prod". */
  readonly label: string;
  readonly connection: ConnectionFlags;
}

type Given = Values<typeof accountKeys>;

/** An agent takes its accounts from its configuration only. */
export const accountEnvironment = (): NodeJS.ProcessEnv =>
  Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("NATS_")));

/** Servers without their users: a password does not belong into logs and reports. */
export const withoutUsers = (servers: string): string =>
  servers.replace(/(^|,)(\s*(?:[a-z]+:\/\/)?)(?:(?!:\/\/)[^@]|@(?=[^,]*@))*@/gi, "$1$2");

/** The accounts that the file names. Notes what is wrong with them in `text`. `mayLack`: it need not name one. */
export function parseAccountSettings(
  given: Given,
  text: ConfigurationText,
  { mayLack = false } = {},
): readonly AccountSettings[] {
  const { context, server, creds, user, password, token, nkey } = given;
  const isPlain = checkKeys(given, text, mayLack);
  if (context === undefined && server === undefined) return [];
  const shared = {
    user,
    password,
    token,
    nkey,
    jsDomain: given.js_domain,
    tlsca: given.tls_ca,
    tlscert: given.tls_cert,
    tlskey: given.tls_key,
    tlsfirst: given.tls_first,
  };
  const files: readonly (string | undefined)[] = creds ?? [undefined];
  const accounts: readonly AccountSettings[] = context
    ? context.map((name) => ({ label: `context ${name}`, connection: { context: name } }))
    : files.map((file) => ({
        label: file ?? withoutUsers(server ?? ""),
        connection: { server, creds: file, ...shared, context: false },
      }));
  if (isPlain) for (const { connection } of accounts) checkConnection(connection, context ? "context" : "server", text);
  return withOwnLabels(accounts);
}

/** Notes at `key` why the connection's settings cannot be used. */
export function checkConnection(connection: ConnectionFlags, key: string, text: ConfigurationText): void {
  try {
    resolveConnectionSettings(connection, accountEnvironment());
  } catch (error) {
    text.wrong([key], asRelightError(error).message);
  }
}

const credentials = ["creds", "user", "token", "nkey"] as const;
const pairs = [
  ["user", "password", "`user` requires `password`"],
  [
    "password",
    "user",
    "`password` is the NATS password and requires `user`; for the repository password, use `password_file`",
  ],
  ["tls_cert", "tls_key", "`tls_cert` requires `tls_key`"],
  ["tls_key", "tls_cert", "`tls_key` requires `tls_cert`"],
] as const;

/** Returns whether the keys fit together. */
function checkKeys(given: Given, text: ConfigurationText, mayLack: boolean): boolean {
  const has = (key: keyof Given): boolean => given[key] !== undefined;
  const faults: (readonly [key: keyof Given, text: string])[] = [];
  if (!has("context") && !has("server") && !mayLack) {
    faults.push(["server", "no NATS connection is configured; set `context`, or `server` and its credentials"]);
  }
  if (has("context") && has("server")) faults.push(["server", "`context` and `server` are mutually exclusive"]);
  for (const [key, other, fault] of pairs) if (has(key) && !has(other)) faults.push([key, fault]);
  const [first, ...others] = credentials.filter(has);
  for (const key of others) faults.push([key, `\`${first}\` and \`${key}\` are mutually exclusive`]);
  const forServer = [...credentials, "tls_ca", "tls_cert", "tls_first", "js_domain"] as const;
  for (const key of has("server") ? [] : forServer.filter(has)) faults.push([key, `\`${key}\` requires \`server\``]);
  for (const key of ["context", "creds"] as const)
    if (given[key]?.length === 0) faults.push([key, `\`${key}\` must not be an empty list`]);
  for (const [key, fault] of faults) text.wrong([key], fault);
  return faults.length === 0;
}
