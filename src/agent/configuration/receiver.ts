import { unescape as percentDecoded } from "node:querystring";
import { isMap } from "yaml";
import { readLimitedSync } from "../../system/files/read-limited.ts";
import { type Kind, named, optional, required, scalar, section } from "./kinds.ts";
import { path, secretText, webAddress } from "./scalars.ts";

/** An HTTP server that the agent calls. Only the host of `url` may be shown: its path is often a secret, too. */
export interface Receiver {
  /** Without a user and a password. */
  readonly url: string;
  /** The credentials and other headers, by their names in small letters. */
  readonly headers: Readonly<Record<string, string>>;
}

/** HTTP takes no other characters. */
const isHeaderValue = (text: string): boolean => /^[\t\x20-\x7e]+$/.test(text);
const inHeader = (text: string): string | undefined => (isHeaderValue(text.trim()) ? text.trim() : undefined);
const headerValue = secretText("a single line of ASCII characters", inHeader);

const secretFile = scalar("a path", path.schema, (typed, file) => {
  const onError = ({ code }: NodeJS.ErrnoException): never => {
    // Not the path, which may be the secret itself under the wrong key.
    throw new TypeError(`cannot read the file (${code})`);
  };
  const limits = { kind: "a password, key or certificate", code: "CONFIGURATION_INVALID", onError } as const;
  return readLimitedSync(file.resolvePath(typed), limits).toString().trim();
});

const withCredentials = section({
  url: required(webAddress, "", "URL to send requests to."),
  token: optional(headerValue, "", "Bearer token."),
  token_file: optional(secretFile, "", "File that contains the bearer token."),
  user: optional(secretText("a string"), "", "Username for basic authentication."),
  password: optional(secretText("a string"), "", "Password for basic authentication."),
  password_file: optional(secretFile, "", "File that contains the password for basic authentication."),
  headers: optional(
    named("X-Api-Key", headerValue, { rule: { pattern: "^[A-Za-z0-9_.-]+$", wanted: "letters, digits and hyphens" } }),
    "",
    "Additional HTTP request headers.",
  ),
});

/** An address, which may hold `user:password@`, or keys with an address and its credentials. */
export const receiver: Kind<Receiver> = {
  schema: { anyOf: [webAddress.schema, { ...withCredentials.schema, type: "object" }] },
  isSecret: true,
  read(node, text, keyName) {
    const given: Partial<ReturnType<typeof withCredentials.read>> = isMap(text.follow(node))
      ? withCredentials.read(node, text, keyName)
      : { url: webAddress.read(node, text, keyName) as string };
    if (given?.url === undefined) return undefined;
    const url = new URL(given.url);
    const user = given.user ?? percentDecoded(url.username);
    const password = given.password ?? given.password_file ?? percentDecoded(url.password);
    const token = given.token ?? given.token_file;
    const headers = new Map([...(given.headers ?? [])].map(([name, value]) => [name.toLowerCase(), value]));
    const ways = [
      ...(user || password ? [`Basic ${Buffer.from(`${user}:${password}`).toString("base64")}`] : []),
      ...(token === undefined ? [] : [`Bearer ${token}`]),
      ...[headers.get("authorization") ?? []].flat(),
    ];
    if (ways.length > 1) return text.wrong(node, "specify only one of `user`, `token` and an Authorization header");
    if (token !== undefined && !isHeaderValue(token))
      return text.wrong(node, "the token must be a single line of ASCII characters");
    if (ways[0] !== undefined) headers.set("authorization", ways[0]);
    url.username = "";
    url.password = "";
    return { url: url.href, headers: Object.fromEntries(headers) };
  },
};
