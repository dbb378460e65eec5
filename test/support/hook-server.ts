import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";

export interface ReceivedCall {
  readonly path: string;
  readonly body: string;
}

export interface HookServer extends AsyncDisposable {
  /** Without a trailing slash. */
  readonly url: string;
  /** What arrived so far. */
  readonly calls: readonly ReceivedCall[];
  /** Answers with this status from now on. */
  status: number;
}

/** Takes whatever is sent to it over HTTP on loopback. */
export async function startHooks(): Promise<HookServer> {
  const calls: ReceivedCall[] = [];
  const server = createServer(async (request, response) => {
    let body = "";
    for await (const part of request) body += part;
    if (hooks.status === 200) calls.push({ path: request.url ?? "", body });
    response.writeHead(hooks.status).end();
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
