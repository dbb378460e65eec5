import {
  type Auth,
  type Authenticator,
  jwtAuthenticator,
  nkeyAuthenticator,
  tokenAuthenticator,
  usernamePasswordAuthenticator,
} from "@nats-io/nats-core";
import { RelightError } from "../../errors.ts";
import { jsonIn } from "../../formats/json/server-json.ts";
import { noteToken } from "../used-tokens.ts";
import type { ConnectionSettings } from "./connection-settings.ts";
import { type Environment, readReference, readSecret, type Sourced } from "./file-reference.ts";
import { nativeKey } from "./native-key.ts";
import { isPostQuantum, unsupportedKey } from "./post-quantum.ts";
import type { UserInfo } from "./server-url.ts";

/** Data for the CONNECT message, read and checked. */
export interface LoadedCredentials {
  /**
   * Answers the server's nonce. As in NATS clients, the user info of a server's URL takes precedence over user, token
   * and nkey.
   */
  authenticate(nonce: string | undefined, userInfo: UserInfo | undefined): Auth;
  /** The user's JWT, if it has one. */
  readonly jwt?: string | undefined;
  /** When the user's JWT expires, if it does. */
  readonly expires?: Date | undefined;
  /** Keeps a new user ready for reconnects, until the connection is closed. Only issued credentials have it. */
  renewUntil?(closed: Promise<unknown>): void;
}

/**
 * Reads the credentials that the settings name.
 *
 * Throws CREDENTIALS_INVALID if a file is missing, unreadable or has the wrong content, and KEY_UNSUPPORTED. Messages
 * never show the content.
 */
export async function loadCredentials(
  settings: ConnectionSettings,
  environment: Environment,
): Promise<LoadedCredentials> {
  const { credentials } = settings;
  const plain: Authenticator[] = [];
  let jwt: Authenticator | undefined;
  let userJwt: string | undefined;
  switch (credentials.kind) {
    case "none":
    case "issued":
      break;
    case "user": {
      const password = await readSecret(credentials.password, "the password", environment);
      plain.push(usernamePasswordAuthenticator(credentials.user.value, password));
      break;
    }
    case "nkey": {
      const content = await readReference(credentials.file, "the nkey file", environment);
      plain.push(nkeyAuthenticator(userSeed(findSeed(content.toString("utf8")), "the nkey file", credentials.file)));
      break;
    }
    case "creds": {
      const content = (await readReference(credentials.file, "the credentials file", environment)).toString("utf8");
      const token = findJwt(content);
      if (token === undefined) throw invalid("the credentials file", credentials.file, "does not contain a JWT");
      jwt = signing(token, userSeed(findSeed(content), "the credentials file", credentials.file));
      userJwt = token;
      break;
    }
    case "jwt": {
      const token = findJwt(await readSecret(credentials.jwt, "the JWT", environment));
      if (token === undefined)
        throw invalid("the JWT", credentials.jwt, "is invalid (to read it from a file, prefix the path with file://)");
      const { seed } = credentials;
      // A JWT without a seed is a bearer token: the server does not ask for a signature.
      const key = seed && userSeed(findSeed(await readSecret(seed, "the seed", environment)), "the seed", seed);
      jwt = key ? signing(token, key) : jwtAuthenticator(token);
      userJwt = token;
      break;
    }
  }
  if (settings.token) plain.push(byToken(await readSecret(settings.token, "the token", environment)));

  return {
    authenticate(nonce, userInfo) {
      const used = userInfo ? [ofUserInfo(userInfo)] : [...plain];
      if (jwt) used.push(jwt);
      return Object.assign({}, ...used.map((authenticator) => authenticator(nonce) ?? {})) as Auth;
    },
    jwt: userJwt,
    expires: userJwt === undefined ? undefined : expiry(userJwt),
  };
}

function signing(jwt: string, seed: Uint8Array): Authenticator {
  const key = nativeKey(seed);
  return (nonce) => {
    const sig = nonce ? Buffer.from(key.sign(Buffer.from(nonce))).toString("base64") : "";
    return { jwt, nkey: key.getPublicKey(), sig };
  };
}

function ofUserInfo(userInfo: UserInfo): Authenticator {
  if (userInfo.kind === "token") return byToken(userInfo.token);
  return usernamePasswordAuthenticator(userInfo.user, userInfo.password);
}

/**
 * Finds the JWT in a credentials file (between two lines of dashes) or on its own: three base64url parts on one line.
 */
export function findJwt(content: string): string | undefined {
  return /^[^\S\n\r]*([\w-]+\.[\w-]+\.[\w-]+)[^\S\n\r]*$/m.exec(content)?.[1];
}

/** Returns the first line that is the seed of an nkey. */
export function findSeed(content: string): string | undefined {
  return /^[^\S\n\r]*(S[A-Z2-7]{57,})[^\S\n\r]*$/m.exec(content)?.[1];
}

function userSeed(seed: string | undefined, what: string, from: Sourced<string>): Uint8Array {
  if (seed === undefined) throw invalid(what, from, "does not contain an NKey seed");
  if (isPostQuantum(seed)) throw unsupportedKey(`${described(what, from)} contains`);
  const bytes = new TextEncoder().encode(seed);
  let publicKey: string;
  try {
    publicKey = nativeKey(bytes).getPublicKey();
  } catch {
    throw invalid(what, from, "contains an invalid seed");
  }
  if (!publicKey.startsWith("U")) throw invalid(what, from, "does not contain a user seed (user seeds start with SU)");
  return bytes;
}

function expiry(jwt: string): Date | undefined {
  // The server will judge a JWT that cannot be read.
  const seconds = jsonIn<{ readonly exp?: unknown } | null>(
    Buffer.from(jwt.split(".")[1] ?? "", "base64url").toString(),
  )?.exp;
  return typeof seconds === "number" && seconds > 0 ? new Date(seconds * 1_000) : undefined;
}

const invalid = (what: string, from: Sourced<string>, why: string): RelightError =>
  new RelightError("CREDENTIALS_INVALID", `${described(what, from)} ${why}`);

/** Messages must not show a secret, but may show a reference to one. */
function described(what: string, from: Sourced<string>): string {
  const shown = what.endsWith("file") && !from.value.startsWith("data:") ? ` ${from.value}` : "";
  return `${what}${shown} (${from.origin})`;
}

function byToken(token: string): ReturnType<typeof tokenAuthenticator> {
  noteToken(token);
  return tokenAuthenticator(token);
}
