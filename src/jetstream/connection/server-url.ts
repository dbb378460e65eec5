import { RelightError } from "../../errors.ts";
import { redactUrl } from "../../text/redact-url.ts";

export type ServerScheme = "nats" | "tls" | "ws" | "wss";

/** The part before the @ of a server's URL: a user with a password, or only a token. */
export type UserInfo =
  | { readonly kind: "user"; readonly user: string; readonly password: string }
  | { readonly kind: "token"; readonly token: string };

/** One server to connect to. `url` has no secrets and may be shown; `userInfo` is secret. */
export interface ServerAddress {
  /** Complete URL with scheme, host and port (for WebSockets also the path): "nats://127.0.0.1:4222". */
  readonly url: string;
  readonly scheme: ServerScheme;
  /** Without the brackets of an IPv6 address. */
  readonly host: string;
  readonly port: number;
  readonly userInfo?: UserInfo | undefined;
  /** The name that the certificate must be valid for, if it is not `host`. */
  readonly tlsName?: string | undefined;
}

const defaultPorts: Readonly<Record<ServerScheme, number>> = { nats: 4222, tls: 4222, ws: 80, wss: 443 };

// The user info ends at the last @, as a password may contain one.
const shape =
  /^(?:(?<scheme>[a-z][a-z0-9+.-]*):\/\/)?(?:(?<userInfo>[^/]*)@)?(?<host>\[[^\]\s]+\]|[^:/?#@\s[\]]*)(?::(?<port>\d*))?(?<path>\/\S*)?$/i;

/**
 * Parses a list of servers from `--server`, NATS_URL or a context by the rules of the nats CLI. Commas separate the
 * servers. Defaults are the scheme of the first server (nats), the host localhost, and port 4222 (ws 80, wss 443). A
 * user name without a password is a token. WebSocket and plain addresses cannot be mixed. `source` says in messages
 * where the text came from.
 *
 * Throws USAGE. Messages never show user info.
 */
export function parseServers(text: string, source: string): readonly ServerAddress[] {
  const parts = text
    .split(",")
    .map((part) => part.trim())
    .filter((part) => part !== "");
  if (parts.length === 0) throw new RelightError("USAGE", `${source} does not contain a server URL`);
  const servers: ServerAddress[] = [];
  for (const [index, part] of parts.entries()) {
    // A comma cuts a password in two, so a part before a later @ may be its first half.
    const mayBeSecret = !part.includes("@") && parts.slice(index + 1).some((later) => later.includes("@"));
    const shown = mayBeSecret ? "***" : redactUrl(part);
    const server = parseServer(part, `${source}: "${shown}"`, servers[0] && isWebSocket(servers[0]) ? "ws" : "nats");
    if (servers[0] && isWebSocket(servers[0]) !== isWebSocket(server)) {
      throw new RelightError("USAGE", `${source} mixes WebSocket and non-WebSocket URLs`, {
        hint: "Use either ws:// and wss:// URLs, or nats:// and tls:// URLs.",
      });
    }
    servers.push(server);
  }
  return servers;
}

/** Whether a server is reached through a WebSocket. */
export function isWebSocket(server: ServerAddress): boolean {
  return server.scheme === "ws" || server.scheme === "wss";
}

/** `shown` names the address in messages. */
function parseServer(text: string, shown: string, defaultScheme: ServerScheme): ServerAddress {
  const refuse = (why: string): RelightError =>
    new RelightError("USAGE", `${shown} is not a valid server URL: ${why}`, {
      hint: "Use a URL such as nats://127.0.0.1:4222, tls://nats.example.com or wss://nats.example.com/path.",
    });
  const groups = shape.exec(text)?.groups;
  if (!groups) throw refuse("invalid syntax");
  const scheme = (groups.scheme ?? defaultScheme).toLowerCase();
  if (!isServerScheme(scheme)) throw refuse(`unsupported scheme "${scheme}" (expected nats, tls, ws or wss)`);
  const port = groups.port ? Number(groups.port) : defaultPorts[scheme];
  if (port < 1 || port > 65_535) throw refuse(`port ${port} is out of range`);
  const host = groups.host || "localhost";
  const path = scheme === "ws" || scheme === "wss" ? (groups.path ?? "") : "";
  if (path === "" && groups.path && groups.path !== "/") throw refuse("only WebSocket URLs can have a path");
  return {
    url: `${scheme}://${host}:${port}${path}`,
    scheme,
    host: host.replace(/^\[|\]$/g, ""),
    port,
    userInfo: groups.userInfo ? parseUserInfo(groups.userInfo) : undefined,
  };
}

function isServerScheme(scheme: string): scheme is ServerScheme {
  return Object.hasOwn(defaultPorts, scheme);
}

function parseUserInfo(text: string): UserInfo {
  const colon = text.indexOf(":");
  if (colon < 0) return { kind: "token", token: decode(text) };
  return { kind: "user", user: decode(text.slice(0, colon)), password: decode(text.slice(colon + 1)) };
}

function decode(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text; // a password with a bare % in it
  }
}
