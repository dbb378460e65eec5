import { once } from "node:events";
import { createServer, type IncomingMessage, request } from "node:http";
import { type AddressInfo, connect } from "node:net";
import type { Duplex } from "node:stream";

export interface HttpProxy extends AsyncDisposable {
  /** With its user and password. */
  readonly url: string;
  /** The methods of the requests that it has passed on. */
  readonly passed: readonly string[];
}

/** A proxy that asks for a password, and leads only to one port on loopback, whichever host a request names. */
export async function startHttpProxy(port: number): Promise<HttpProxy> {
  const passed: string[] = [];
  const tunnels = new Set<Duplex>();
  const admits = ({ method = "", headers }: IncomingMessage): boolean =>
    headers["proxy-authorization"] === `Basic ${btoa("ops:p@ss")}` && passed.push(method) > 0;
  const server = createServer((incoming, response) => {
    const target = URL.parse(incoming.url ?? "");
    if (!target || !admits(incoming)) return void response.writeHead(target ? 407 : 400).end();
    const { method, headers } = incoming;
    const onward = request({ host: "127.0.0.1", port, method, headers, path: target.pathname + target.search });
    onward.on("response", (answer) => answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers)));
    incoming.pipe(onward.on("error", () => response.destroy()));
  });
  server.on("connect", (incoming: IncomingMessage, socket: Duplex) => {
    tunnels.add(socket.on("error", () => {}));
    if (!admits(incoming)) return void socket.end("HTTP/1.1 407 Proxy Authentication Required\r\n\r\n");
    const onward = connect(port, "127.0.0.1", () => socket.write("HTTP/1.1 200 OK\r\n\r\n"));
    tunnels.add(onward.on("error", () => socket.destroy()));
    socket.pipe(onward).pipe(socket);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    url: `http://ops:p%40ss@127.0.0.1:${(server.address() as AddressInfo).port}`,
    passed,
    async [Symbol.asyncDispose]() {
      for (const socket of tunnels) socket.destroy();
      server.closeAllConnections();
      await once(server.close(), "close");
    },
  };
}
