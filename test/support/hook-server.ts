import { once } from "node:events";
import { createServer, type IncomingHttpHeaders } from "node:http";
import type { AddressInfo } from "node:net";

export interface ReceivedCall {
  readonly method: string;
  readonly path: string;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
}

export interface HookServer extends AsyncDisposable {
  /** Without a trailing slash. */
  readonly url: string;
  /** What arrived so far. */
  readonly calls: ReceivedCall[];
  /** Answers with this status from now on. */
  status: number;
}

/** Takes all requests on loopback. A path such as /301?to=/new&say=moved gets that status, redirect and body. */
export async function startHooks(): Promise<HookServer> {
  const calls: ReceivedCall[] = [];
  const server = createServer(async (request, response) => {
    let body = "";
    for await (const part of request) body += part;
    const { pathname, searchParams } = new URL(request.url ?? "", hooks.url);
    const status = Number(/^\/(\d{3})\b/.exec(pathname)?.[1] ?? hooks.status);
    if (status === 200)
      calls.push({ method: request.method ?? "", path: request.url ?? "", headers: request.headers, body });
    response.writeHead(status, { location: searchParams.get("to") ?? "/" }).end(searchParams.get("say") ?? "");
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const hooks: HookServer = {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    calls,
    status: 200,
    async [Symbol.asyncDispose]() {
      server.closeAllConnections();
      await once(server.close(), "close");
    },
  };
  return hooks;
}
