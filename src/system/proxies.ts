import { Agent as PlainAgent, request as plainRequest } from "node:http";
import { Agent, type RequestOptions, request as secureRequest } from "node:https";
import { BlockList, isIP } from "node:net";
import { unescape as unescapeUrl } from "node:querystring";
import type { Duplex } from "node:stream";
import { createSecureContext, getCACertificates, type SecureContext } from "node:tls";
import { RelightError } from "../errors.ts";

type Environment = Readonly<Record<string, string | undefined>>;

/** The lower-case variable wins, as in curl. */
const variable = (name: string, environment: Environment): string =>
  environment[name.toLowerCase()] || environment[name] || "";

const withoutBrackets = (host: string): string => host.replace(/^\[(.*)\]$/, "$1");

/** The proxy of HTTPS_PROXY or HTTP_PROXY, by a request's protocol. Throws USAGE. */
function configuredProxy(protocol: string, environment: Environment = process.env): URL | undefined {
  const name = protocol === "https:" ? "HTTPS_PROXY" : "HTTP_PROXY";
  const text = variable(name, environment);
  if (text === "") return undefined;
  const proxy = URL.parse(text.includes("://") ? text : `http://${text}`);
  if (proxy && /^https?:$/.test(proxy.protocol)) return proxy;
  // The value may hold a password.
  throw new RelightError("USAGE", `${name} is not a valid HTTP proxy URL`, {
    hint: "Use a URL such as http://proxy.example.com:3128. To bypass the proxy for a host, add the host to NO_PROXY.",
  });
}

/** The proxy for a request, unless NO_PROXY lists its host. Throws USAGE. */
export function proxyFor(target: URL, environment: Environment = process.env): URL | undefined {
  const host = withoutBrackets(target.hostname);
  const port = target.port || (target.protocol === "https:" ? "443" : "80");
  const entries = variable("NO_PROXY", environment)
    .toLowerCase()
    .split(/[\s,]+/);
  return entries.some((entry) => covers(entry, host, port)) ? undefined : configuredProxy(target.protocol, environment);
}

/** An entry is "*", a domain with its subdomains, an address or a network. A domain or an address may have a port. */
function covers(entry: string, host: string, port: string): boolean {
  const [, network = "", bits] = /^(.+)\/(\d+)$/.exec(entry) ?? [];
  if (isIP(network)) {
    const [family, most] = isIP(network) === 4 ? (["ipv4", 32] as const) : (["ipv6", 128] as const);
    const list = new BlockList();
    list.addSubnet(network, Math.min(Number(bits), most), family);
    return list.check(host, family);
  }
  const [, name = entry, wantedPort = port] = isIP(entry) ? [] : (/^(.+):(\d+)$/.exec(entry) ?? []);
  const domain = withoutBrackets(name).replace(/^\*?\./, "");
  return wantedPort === port && (domain === "*" || host === domain || (domain !== "" && host.endsWith(`.${domain}`)));
}

/** The header that gives a proxy the user and password of its URL. */
export function proxyHeaders({ username, password }: URL): Readonly<Record<string, string>> {
  if (username === "" && password === "") return {};
  const pair = [username, password].map((part) => unescapeUrl(part)).join(":");
  return { "proxy-authorization": `Basic ${Buffer.from(pair).toString("base64")}` };
}

export const proxyFailureCode = "PROXY_FAILED";

export const proxyHint =
  "Check the proxy URL and credentials in HTTPS_PROXY or HTTP_PROXY, or add the host to NO_PROXY.";

/** A proxy that cannot be reached, or that refuses a request with `status`. */
export class ProxyFailure extends Error {
  /** The Azure and Google clients wrap the error, and keep only its code and its message. */
  readonly code = proxyFailureCode;
  readonly status: number | undefined;

  constructor(proxy: URL, reason: number | NodeJS.ErrnoException) {
    const what = typeof reason === "number" ? `returned HTTP ${reason}` : `failed (${reason.code ?? reason.message})`;
    super(`proxy ${proxy.host} ${what}`);
    this.status = typeof reason === "number" ? reason : undefined;
  }
}

/** A proxy that says nothing for this long is given up. */
const tunnelMs = 30_000;

/** Makes HTTPS connections, through a tunnel for each host that has a proxy. */
export class TunnelAgent extends Agent {
  readonly #trust: { readonly secureContext?: SecureContext };

  /** `authorities`: certificates in PEM that are trusted besides the usual ones. */
  constructor(authorities?: string) {
    const trust = authorities
      ? { secureContext: createSecureContext({ ca: [...getCACertificates(), authorities] }) }
      : {};
    super({ keepAlive: true, maxSockets: 50, ...trust });
    this.#trust = trust;
  }

  override createConnection(
    options: RequestOptions,
    done: (error: Error | null, socket: Duplex) => void = () => {},
  ): Duplex | null | undefined {
    const host = options.host ?? "";
    const path = `${isIP(host) === 6 ? `[${host}]` : host}:${options.port}`;
    const proxy = proxyFor(new URL(`https://${path}`));
    if (proxy === undefined) return super.createConnection(options);
    const fail = (reason: number | Error): void => (done as (error: Error) => void)(new ProxyFailure(proxy, reason));
    const proxyHost = withoutBrackets(proxy.hostname);
    const tunnel = (proxy.protocol === "https:" ? secureRequest : plainRequest)({
      method: "CONNECT",
      host: proxyHost,
      port: proxy.port,
      path,
      agent: false,
      timeout: tunnelMs,
      headers: { host: path, ...proxyHeaders(proxy) },
      servername: isIP(proxyHost) ? "" : proxyHost,
      ...this.#trust,
    });
    tunnel.on("timeout", () => tunnel.destroy(new Error("timed out"))).on("error", fail);
    tunnel.on("connect", ({ statusCode = 0 }, socket) => {
      socket.setTimeout(0);
      if (statusCode === 200)
        return done(null, super.createConnection({ ...options, socket } as RequestOptions) as Duplex);
      socket.destroy();
      fail(statusCode);
    });
    tunnel.end();
    return undefined;
  }
}

const agents = new Map<string, PlainAgent>();

/**
 * The agent that reaches `target` directly or through its proxy. A client that is given an agent does not apply its own
 * reading of NO_PROXY, which differs from client to client. Throws USAGE.
 */
export function agentFor(target: URL): PlainAgent {
  const proxy = proxyFor(target);
  return agents.getOrInsertComputed(`${target.protocol} ${proxy?.href}`, () => {
    // Like Node's global agents, these close a connection that has been idle for this long.
    const options = { keepAlive: true, timeout: 5_000 };
    if (target.protocol === "https:") return proxy ? new TunnelAgent() : new Agent(options);
    return new PlainAgent({ ...options, ...(proxy && { proxyEnv: { HTTP_PROXY: proxy.href } }) });
  });
}
