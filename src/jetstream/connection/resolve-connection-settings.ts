import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { requireDuration } from "../../time/duration.ts";
import { chooseCredentials } from "./choose-credentials.ts";
import type { ConnectionSettings, TlsSettings } from "./connection-settings.ts";
import type { Environment, Sourced } from "./file-reference.ts";
import { type ContextFields, loadContext, type NatsContext, selectedContext } from "./nats-context.ts";
import { parseServers } from "./server-url.ts";

/**
 * The connection flags of the command line, named as in the nats CLI. All are optional; an empty text counts as not
 * given.
 */
export interface ConnectionFlags {
  /** Server addresses, separated by commas. */
  readonly server?: string | undefined;
  /** A user name. Without a password it is a token. */
  readonly user?: string | undefined;
  readonly password?: string | undefined;
  readonly token?: string | undefined;
  readonly creds?: string | undefined;
  readonly nkey?: string | undefined;
  readonly jwt?: string | undefined;
  readonly seed?: string | undefined;
  readonly tlscert?: string | undefined;
  readonly tlskey?: string | undefined;
  readonly tlsca?: string | undefined;
  readonly tlsfirst?: boolean | undefined;
  /** A duration in Go's syntax: "5s". */
  readonly timeout?: string | undefined;
  readonly socksProxy?: string | undefined;
  readonly jsApiPrefix?: string | undefined;
  readonly jsDomain?: string | undefined;
  readonly inboxPrefix?: string | undefined;
  readonly connectionName?: string | undefined;
  /** Name or path of a context. false (`--no-context`) uses none, even if one is selected. */
  readonly context?: string | false | undefined;
}

const defaultServer = "nats://127.0.0.1:4222";
const defaultTimeout = "5s";
const defaultName = "relight";
/** The flags that can lead to another account or domain. */
const loginFlags = ["server", "user", "token", "creds", "nkey", "jwt", "tlscert", "jsDomain", "jsApiPrefix"] as const;

/**
 * Resolves the settings as the nats CLI does. Each comes from its flag, else the environment variable, else the context
 * (named by `--context` or NATS_CONTEXT, or the selected one), else the default. `chooseCredentials` decides between
 * several kinds of credentials. Reads only the context's file and writes nothing.
 *
 * Throws USAGE and CONTEXT_INVALID.
 *
 * @example
 * const settings = resolveConnectionSettings({ server: "tls://nats.example.com", creds: "~/orders.creds" });
 * const connection = await connect(settings);
 */
export function resolveConnectionSettings(
  flags: ConnectionFlags = {},
  environment: Environment = process.env,
): ConnectionSettings {
  const warnings: string[] = [];
  const context = findContext(flags, environment);
  const contextOrigin = `context "${context?.name}"`;
  const given = (flag: FlagName): Sourced<string> | undefined => {
    const { variable, option } = names[flag];
    const typed = flags[flag];
    if (typed) return { value: typed, origin: option };
    const set = variable === undefined ? undefined : environment[variable];
    return set ? { value: set, origin: `$${variable}` } : undefined;
  };
  const inContext = (field: TextField): Sourced<string> | undefined => {
    const value = context?.fields[field];
    return value ? { value, origin: contextOrigin } : undefined;
  };

  const servers = given("server") ?? inContext("url") ?? { value: defaultServer, origin: "default" };
  const addresses = parseServers(servers.value, servers.origin);
  const tls = resolveTls(flags, given, inContext, context);
  const { user, token } = resolveUser(given, inContext, warnings);
  const credentials = chooseCredentials(
    {
      user,
      token,
      password: given("password") ?? inContext("password"),
      creds: given("creds") ?? inContext("creds"),
      nkey: given("nkey") ?? inContext("nkey"),
      jwt: given("jwt") ?? inContext("user_jwt"),
      seed: given("seed") ?? inContext("user_seed"),
    },
    addresses,
    (message) => warnings.push(message),
  );
  refuseProxy(given("socksProxy") ?? inContext("socks_proxy"));
  const inboxPrefix = checkSubject(given("inboxPrefix") ?? inContext("inbox_prefix"));
  const jsDomain = checkSubject(given("jsDomain") ?? inContext("jetstream_domain"));
  const jsApiPrefix = checkSubject(given("jsApiPrefix") ?? inContext("jetstream_api_prefix"));
  if (jsDomain && jsApiPrefix) {
    const both = `JetStream domain "${jsDomain.value}" (${jsDomain.origin}) and API prefix "${jsApiPrefix.value}" (${jsApiPrefix.origin})`;
    throw new RelightError("USAGE", `${both} cannot be used together`);
  }

  return {
    servers: addresses,
    serversOrigin: servers.origin,
    credentials,
    token,
    tls,
    timeoutMs: resolveTimeout(given("timeout")),
    name: given("connectionName")?.value.trim() || defaultName,
    inboxPrefix: inboxPrefix?.value,
    jsDomain: jsDomain?.value,
    jsApiPrefix: jsApiPrefix?.value,
    contextName: context?.name,
    ...(context && !loginFlags.some(given) && { isOnlyContext: true }),
    warnings,
  };
}

type FlagName = Exclude<keyof ConnectionFlags, "tlsfirst" | "context">;
type TextField = Exclude<keyof ContextFields, "tls_first">;
type Given = (flag: FlagName) => Sourced<string> | undefined;
type InContext = (field: TextField) => Sourced<string> | undefined;

const names: Readonly<Record<FlagName, { readonly option: string; readonly variable?: string }>> = {
  server: { option: Flag.server, variable: "NATS_URL" },
  user: { option: Flag.user, variable: "NATS_USER" },
  password: { option: Flag.password, variable: "NATS_PASSWORD" },
  token: { option: Flag.token, variable: "NATS_TOKEN" },
  creds: { option: Flag.creds, variable: "NATS_CREDS" },
  nkey: { option: Flag.nkey, variable: "NATS_NKEY" },
  jwt: { option: Flag.jwt, variable: "NATS_JWT" },
  seed: { option: Flag.seed, variable: "NATS_SEED" },
  tlscert: { option: Flag.tlscert, variable: "NATS_CERT" },
  tlskey: { option: Flag.tlskey, variable: "NATS_KEY" },
  tlsca: { option: Flag.tlsca, variable: "NATS_CA" },
  timeout: { option: Flag.timeout, variable: "NATS_TIMEOUT" },
  socksProxy: { option: Flag.socksProxy, variable: "NATS_SOCKS_PROXY" },
  jsApiPrefix: { option: Flag.jsApiPrefix },
  jsDomain: { option: Flag.jsDomain },
  inboxPrefix: { option: Flag.inboxPrefix },
  connectionName: { option: Flag.connectionName },
};

function findContext(flags: ConnectionFlags, environment: Environment): NatsContext | undefined {
  if (flags.context === false) return undefined;
  const named = flags.context || environment.NATS_CONTEXT;
  if (named) return loadContext(named, environment);
  const selected = selectedContext(environment);
  if (selected === undefined) return undefined;
  try {
    return loadContext(selected, environment);
  } catch (error) {
    if (!(error instanceof RelightError)) throw error;
    throw new RelightError("CONTEXT_INVALID", `failed to load the selected context: ${error.message}`, {
      cause: error,
      hint: `Select another context with \`nats context select\`, or pass ${Flag.context} or ${Flag.noContext}.`,
    });
  }
}

/**
 * A user name without a password, typed or in the environment, is a token. It takes precedence over `--token`, as in
 * the CLI.
 */
function resolveUser(
  given: Given,
  inContext: InContext,
  warnings: string[],
): { readonly user: Sourced<string> | undefined; readonly token: Sourced<string> | undefined } {
  const user = given("user");
  const token = given("token") ?? inContext("token");
  if (!user || given("password")) return { user: user ?? inContext("user"), token };
  const other = inContext("user");
  if (other) {
    warnings.push(
      `${user.origin} has no password, so it is treated as a token and sent along with the user from ${other.origin}`,
    );
  }
  return { user: other, token: user };
}

function resolveTls(
  flags: ConnectionFlags,
  given: Given,
  inContext: InContext,
  context: NatsContext | undefined,
): TlsSettings {
  const cert = given("tlscert") ?? inContext("cert");
  const key = given("tlskey") ?? inContext("key");
  const ca = given("tlsca") ?? inContext("ca");
  const alone = cert && key ? undefined : (cert ?? key);
  if (alone) {
    const [has, lacks] = cert ? ["certificate", `key (${Flag.tlskey})`] : ["key", `certificate (${Flag.tlscert})`];
    throw new RelightError("USAGE", `a TLS ${has} was specified (${alone.origin}) without a ${lacks}`);
  }
  return {
    cert,
    key,
    ca,
    handshakeFirst: flags.tlsfirst ?? context?.fields.tls_first ?? false,
  };
}

function resolveTimeout(timeout: Sourced<string> = { value: defaultTimeout, origin: "default" }): number {
  const milliseconds = requireDuration(timeout.value, timeout.origin);
  // Node's timers have 31 bits of milliseconds; longer ones fire at once.
  if (milliseconds < 1 || milliseconds > 2 ** 31 - 1) {
    throw new RelightError("USAGE", `${timeout.origin}: timeout "${timeout.value}" is out of range`, {
      hint: "Specify a timeout between 1ms and 24d.",
    });
  }
  return milliseconds;
}

function refuseProxy(proxy: Sourced<string> | undefined): void {
  if (proxy === undefined || ["none", "NONE", "-"].includes(proxy.value)) return;
  throw new RelightError("USAGE", `SOCKS proxies are not supported (set by ${proxy.origin})`, {
    hint: `Use a tunnel instead, or disable the proxy with ${Flag.socksProxy} none.`,
  });
}

/** Checks a text that becomes a part of subjects: no spaces, wildcards or empty tokens. */
function checkSubject(part: Sourced<string> | undefined): Sourced<string> | undefined {
  if (part === undefined) return undefined;
  const value = part.value.replace(/\.$/, "");
  if (/^[^\s.*>]+(\.[^\s.*>]+)*$/.test(value)) return { value, origin: part.origin };
  throw new RelightError("USAGE", `"${part.value}" (${part.origin}) is not valid in a NATS subject`, {
    hint: "Use dot-separated tokens without spaces or wildcards.",
  });
}
