import { once } from "node:events";
import { type IncomingMessage, request as plainRequest, type RequestOptions } from "node:http";
import { request as secureRequest } from "node:https";
import { proxyFor, proxyHeaders, TunnelAgent } from "../../system/proxies.ts";

export interface Asked {
  readonly method: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string | undefined;
  readonly signal: AbortSignal;
}

export interface Answer {
  readonly status: number;
  readonly location: string | undefined;
  /** The beginning of its body, if the status is 400 or more. */
  readonly reason: string;
}

/** One HTTP request, through the proxy that the stores use too. `fetch` knows no proxies. Throws Node's errors. */
export async function exchange(url: URL, { body, ...asked }: Asked): Promise<Answer> {
  const headers = { "user-agent": "relight", accept: "*/*", ...asked.headers };
  // A request without TLS needs no tunnel. It goes to the proxy with its whole URL.
  const proxy = url.protocol === "http:" ? proxyFor(url) : undefined;
  const options: RequestOptions = proxy
    ? { agent: false, path: url.href, headers: { ...headers, host: url.host, ...proxyHeaders(proxy) } }
    : { agent: url.protocol === "https:" && new TunnelAgent(), headers };
  const send = (proxy ?? url).protocol === "https:" ? secureRequest : plainRequest;
  const request = send(proxy?.origin ?? url, { ...asked, ...options }).on("error", () => {});
  try {
    const [response] = (await once(request.end(body), "response", { signal: asked.signal })) as [IncomingMessage];
    const { statusCode: status = 0, headers } = response;
    return { status, location: headers.location, reason: status < 400 ? "" : await beginningOf(response) };
  } finally {
    request.destroy();
    if (options.agent instanceof TunnelAgent) options.agent.destroy();
  }
}

async function beginningOf(response: IncomingMessage): Promise<string> {
  for await (const chunk of response) return String(chunk).slice(0, 500).trim();
  return "";
}
