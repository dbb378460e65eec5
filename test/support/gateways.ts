import { freePorts } from "../../src/drill/servers/free-ports.ts";
import { LocalServer } from "../../src/drill/servers/local-server.ts";

/** Two clusters of one server each, which gateways join. Disposing of them stops both. */
export async function startGateways(): Promise<Record<"east" | "west", LocalServer> & AsyncDisposable> {
  await using stack = new AsyncDisposableStack();
  const ports = await freePorts(4);
  const names = ["east", "west"];
  const gateways = names.map((name, at) => `{ name: ${name}, url: "nats://127.0.0.1:${ports[at]}" }`).join(", ");
  const start = async (at: number): Promise<LocalServer> => {
    const route = `127.0.0.1:${ports[at + 2]}`;
    const config = [
      `cluster { name: ${names[at]}, listen: "${route}", routes: ["nats://${route}"] }`,
      `gateway { name: ${names[at]}, listen: "127.0.0.1:${ports[at]}", gateways: [${gateways}] }`,
    ];
    return stack.use(await LocalServer.start({ version: "2.15", name: `${names[at]}-1`, config: config.join("\n") }));
  };
  const [east, west] = await Promise.all([start(0), start(1)]);
  const owned = stack.move();
  return { east, west, [Symbol.asyncDispose]: () => owned.disposeAsync() };
}
