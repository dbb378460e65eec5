import { proxyFailureCode, proxyHint } from "../../../system/proxies.ts";
import { RemoteFailure } from "./remote-service.ts";

/** A server, for messages. */
export interface Server {
  /** Its URL without credentials, path and query. */
  readonly origin: string;
  /** What it should be: "Azure Blob Storage". */
  readonly product: string;
  /** The setting that gave its address. */
  readonly setting: string;
}

const unreachable = /^(?:ECONNREFUSED|ETIMEDOUT|EHOSTUNREACH|ENETUNREACH|ENOTFOUND|EAI_AGAIN|EADDRNOTAVAIL)$/;
const broken = /^(?:ECONNRESET|ECONNABORTED|EPIPE|ERR_STREAM_PREMATURE_CLOSE|REQUEST_SEND_ERROR)$/;

/** Whether the same request may succeed later. Cloudflare answers 520 to 524 for trouble with the server behind it. */
export const isBusyStatus = (status = 0): boolean =>
  [408, 429, 500, 502, 503, 504].includes(status) || (status >= 520 && status <= 524);

export const outOfSpaceHint =
  "Free up disk space on the storage server, or add disks. Until then, prune can only delete data that an earlier prune has marked.";

export const foreignAnswer = ({ origin, product, setting }: Server): RemoteFailure =>
  new RemoteFailure(
    "other",
    `unexpected response from ${origin}: not a valid ${product} endpoint`,
    `Check the host, port and scheme (http or https) in ${setting}.`,
  );

export const brokenConnection = ({ origin }: Server): RemoteFailure =>
  new RemoteFailure(
    "transient",
    `the connection to ${origin} was interrupted`,
    "Check the network connection and try again.",
  );

/** The failures that all services have in common. `words` are the service's own. Undefined for any other. */
export function networkFailure(
  server: Server,
  { code = "", status, words }: { readonly code?: string; readonly status: number | undefined; readonly words: string },
): RemoteFailure | undefined {
  const { origin, setting } = server;
  if (code === proxyFailureCode || status === 407) {
    const [why = "the proxy returned HTTP 407"] = /proxy \S+ (?:returned|failed) .*/.exec(words) ?? [];
    const reason = /HTTP 4/.test(why) ? "other" : "transient";
    return new RemoteFailure(reason, `${origin} is unreachable: ${why}`, proxyHint);
  }
  if (unreachable.test(code)) {
    return new RemoteFailure(
      "transient",
      `${origin} is unreachable (${code})`,
      `Check the network connection and ${setting}.`,
    );
  }
  if (broken.test(code)) return brokenConnection(server);
  if (/^(?:HPE_|EPROTO$|ERR_SSL)/.test(code)) return foreignAnswer(server);
  if (/CERT|UNABLE_TO_VERIFY/.test(code)) {
    const hint = "If you use a proxy or a private CA, set NODE_EXTRA_CA_CERTS to the CA certificate file.";
    return new RemoteFailure("other", `the TLS certificate of ${origin} is not trusted (${code})`, hint);
  }
  if (status === 507) return new RemoteFailure("other", `${origin} is out of disk space (${words})`, outOfSpaceHint);
  if (!isBusyStatus(status)) return undefined;
  return new RemoteFailure(
    "transient",
    `the storage service is unavailable or overloaded (${words})`,
    "Try again later.",
  );
}

/** The first line of a client's message, without the queries and passwords of URLs. */
export const firstLine = (message: unknown): string =>
  (String(message ?? "").split("\n")[0] ?? "")
    .replace(/\?\S+=\S*|\bsig=\S*/g, "")
    .replace(/:\/\/[^\s/]*@/g, "://***@")
    .slice(0, 300)
    .trim();
