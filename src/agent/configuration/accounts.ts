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
export function accountsOf(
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
    jsDomain: given["js domain"],
    tlsca: given["tls ca"],
    tlscert: given["tls cert"],
    tlskey: given["tls key"],
    tlsfirst: given["tls first"],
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
  ["user", "password", "`user` needs a `password`"],
  ["password", "user", "`password` is that of a NATS `user`; the repository's belongs into a `password file`"],
  ["tls cert", "tls key", "`tls cert` needs a `tls key`"],
  ["tls key", "tls cert", "`tls key` needs a `tls cert`"],
] as const;

/** Returns whether the keys fit together. */
function checkKeys(given: Given, text: ConfigurationText, mayLack: boolean): boolean {
  const has = (key: keyof Given): boolean => given[key] !== undefined;
  const faults: (readonly [key: keyof Given, text: string])[] = [];
  if (!has("context") && !has("server") && !mayLack) {
    faults.push(["server", "no account is named: `context`, or `server` with its credentials, is missing"]);
  }
  if (has("context") && has("server")) faults.push(["server", "a context names its servers itself"]);
  for (const [key, other, fault] of pairs) if (has(key) && !has(other)) faults.push([key, fault]);
  const [first, ...others] = credentials.filter(has);
  for (const key of others) faults.push([key, `give either \`${first}\` or \`${key}\``]);
  const forServer = [...credentials, "tls ca", "tls cert", "tls first", "js domain"] as const;
  for (const key of has("server") ? [] : forServer.filter(has)) faults.push([key, `\`${key}\` needs a \`server\``]);
  for (const key of ["context", "creds"] as const)
    if (given[key]?.length === 0) faults.push([key, "this list is empty"]);
  for (const [key, fault] of faults) text.wrong([key], fault);
  return faults.length === 0;
}
