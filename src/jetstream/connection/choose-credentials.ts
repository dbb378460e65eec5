import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import type { Credentials } from "./connection-settings.ts";
import type { Sourced } from "./file-reference.ts";
import type { ServerAddress } from "./server-url.ts";

/** All credentials that were given, from any source. */
export type GivenCredentials = {
  readonly [Kind in "user" | "password" | "token" | "creds" | "nkey" | "jwt" | "seed"]?: Sourced<string> | undefined;
};

const ranking = ["user", "creds", "nkey", "jwt"] as const;

/**
 * Chooses the kind of credentials to use. The order is that of the nats CLI, whatever the source: user, creds, nkey,
 * JWT. So a context's user takes precedence over `--creds`, and a user in a server's URL over a user and an nkey.
 *
 * The CLI silently ignores the others, and may connect as an unexpected user. Relight connects as the same user as the
 * CLI or not at all. Credentials without effect cause a warning if they come from the environment or a context, and an
 * error if they were typed.
 *
 * Throws USAGE.
 */
export function chooseCredentials(
  given: GivenCredentials,
  servers: readonly ServerAddress[],
  warn: (message: string) => void,
): Credentials {
  const { user, password, creds, nkey, jwt, seed } = given;
  const [chosen, ...others] = ranking.filter((kind) => given[kind]);
  const noEffect = (name: keyof GivenCredentials, why: string): void => {
    const message = `${label(given, name)} has no effect: ${why}`;
    if (!given[name]?.origin.startsWith("--")) {
      warn(message);
      return;
    }
    throw new RelightError("USAGE", message, {
      hint: `Specify only one type of credentials. Pass ${Flag.noContext} to ignore the credentials in the NATS context.`,
    });
  };

  if (chosen) for (const other of others) noEffect(other, `${label(given, chosen)} takes precedence`);
  if (password && !user) noEffect("password", "no user was specified");
  if (seed && chosen !== "jwt") noEffect("seed", "no JWT is in use");
  const withUser = servers.find((server) => server.userInfo);
  if (withUser) {
    const why = `the server URL ${withUser.url} already includes a user`;
    if (chosen === "user" || chosen === "nkey") noEffect(chosen, why);
    if (given.token) noEffect("token", why);
  }

  if (user) return { kind: "user", user, password: password ?? { value: "", origin: user.origin } };
  if (creds) return { kind: "creds", file: creds };
  if (nkey) return { kind: "nkey", file: nkey };
  if (jwt) return { kind: "jwt", jwt, seed };
  return { kind: "none" };
}

/**
 * Describes the source of a credential. The name of a flag or variable is enough; a context also needs the field's
 * name.
 */
function label(given: GivenCredentials, name: keyof GivenCredentials): string {
  const origin = given[name]?.origin ?? "";
  return /^(--|\$)/.test(origin) ? origin : `the ${name} setting in ${origin}`;
}
