import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import type { RelightProcess, RelightRun } from "../relight-process.ts";

/** A message that a command publishes. */
export interface Published {
  readonly subject: string;
  /** Whether the command waits for an answer. */
  readonly isRequest: boolean;
  /** The subject and what follows it, up to the first few thousand bytes of the payload. */
  readonly text: string;
}

/** Whether the server still gets the message at which a command is killed. */
export type KillMoment = "before" | "after";

export interface WatchedRun extends RelightRun {
  /** The subject of the message at which it was killed. Undefined: it ended by itself. */
  readonly killedAt: string | undefined;
}

/**
 * Runs a command through a proxy in front of the server at `port`. `killsAt` sees each message that the command
 * publishes, and may end it there with SIGKILL. `start` gets the proxy's port.
 */
export async function runWatched(
  port: number,
  start: (port: number) => RelightProcess,
  killsAt: (published: Published) => KillMoment | undefined,
): Promise<WatchedRun> {
  let command: RelightProcess | undefined;
  let killedAt: string | undefined;
  const forward = (operation: Buffer, server: Socket): void => {
    if (killedAt !== undefined) return;
    const published = publishedIn(operation);
    const moment = published && killsAt(published);
    if (moment) {
      killedAt = published?.subject;
      command?.child.kill("SIGKILL");
    }
    if (moment !== "before") server.write(operation);
  };
  const proxy = createServer({ noDelay: true }, (client) => {
    const server = connect({ port, host: "127.0.0.1", noDelay: true });
    let rest: Buffer = Buffer.alloc(0);
    client.on("data", (data: Buffer) => {
      rest = Buffer.concat([rest, data]);
      for (let size = sizeOfFirst(rest); size <= rest.length; size = sizeOfFirst(rest)) {
        forward(rest.subarray(0, size), server);
        rest = rest.subarray(size);
      }
    });
    server.on("data", (data) => client.write(data));
    client.on("error", () => {}).on("close", () => server.end());
    server.on("error", () => {}).on("close", () => client.destroy());
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  try {
    command = start((proxy.address() as AddressInfo).port);
    return { ...(await command.ended), killedAt };
  } finally {
    proxy.close();
  }
}

function publishedIn(operation: Buffer): Published | undefined {
  const [, verb, text] = /^(H?PUB) (.*)/s.exec(operation.toString("latin1", 0, 4_096)) ?? [];
  if (text === undefined) return undefined;
  const words = text.slice(0, text.indexOf("\r\n")).split(" ");
  return { subject: words[0] ?? "", isRequest: words.length === (verb === "PUB" ? 3 : 4), text };
}

/** The size of the first operation of the NATS protocol, with its payload. Infinity if its first line is incomplete. */
function sizeOfFirst(bytes: Buffer): number {
  const end = bytes.indexOf("\r\n");
  if (end < 0) return Number.POSITIVE_INFINITY;
  const [, payload] = /^H?PUB .* (\d+)$/.exec(bytes.toString("latin1", 0, end)) ?? [];
  return end + 2 + (payload === undefined ? 0 : Number(payload) + 2);
}
