import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { type RelightProcess, type RelightRun, startRelight } from "../relight-process.ts";

/** The request at which a command is killed. That is the one that opens the stream, if it comes first. */
export interface KillPoint {
  /** The step from which requests are counted. `write`: the first key. */
  readonly after: keyof typeof steps;
  /** Matches the subject and payload of the request that begins the step, in place of the usual one. */
  readonly begins?: RegExp;
  readonly requests: number;
  /** Whether the server still gets that request. */
  readonly isSent: boolean;
}

const steps = {
  start: /^/,
  block: /^\$JS\.API\.STREAM\.UPDATE\..*_RELIGHT\.BLOCKED/s,
  delete: /^\$JS\.API\.STREAM\.DELETE\.(?!\S*_relight_)/,
  restore: /^\$JS\.API\.STREAM\.(?:RESTORE|CREATE)\..*_RELIGHT\.(?:RESTORED|ORIGIN|\w{22})/s,
  scale: /^\$JS\.API\.STREAM\.UPDATE\..*_RELIGHT\.RESTORED/s,
  open: /^\$JS\.API\.STREAM\.UPDATE\.(?!.*_RELIGHT\.)/s,
  write: /^\$KV\./,
} as const;

/**
 * Runs a command through a proxy that reads its requests, and ends it with SIGKILL at one of them. `killedAt` is the
 * subject of that request, or undefined if the command ended before.
 */
export async function runUntil(
  point: KillPoint,
  { home, words, port }: { readonly home: string; readonly words: readonly string[]; readonly port: number },
  urlOf = (port: number): string => `nats://127.0.0.1:${port}`,
): Promise<RelightRun & { readonly killedAt: string | undefined }> {
  let command: RelightProcess | undefined;
  let killedAt: string | undefined;
  let left: number | undefined;
  // Until then an update only tests a permission.
  let isRestoring = false;
  const forward = (operation: Buffer, server: Socket): void => {
    if (killedAt !== undefined) return;
    const [, request] = /^H?PUB (.*)/s.exec(operation.toString("latin1", 0, 4_096)) ?? [];
    if (request !== undefined) {
      isRestoring ||= steps.restore.test(request);
      if (point.after !== "open" && (point.begins ?? steps[point.after]).test(request)) left ??= point.requests;
      if ((left !== undefined && left-- === 0) || (isRestoring && steps.open.test(request))) {
        killedAt = request.slice(0, request.indexOf(" "));
        command?.child.kill("SIGKILL");
      }
    }
    if (killedAt === undefined || point.isSent) server.write(operation);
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
    command = startRelight(home, [...words, "--server", urlOf((proxy.address() as AddressInfo).port)]);
    return { ...(await command.ended), killedAt };
  } finally {
    proxy.close();
  }
}

/** The size of the first operation of the NATS protocol, with its payload. Infinity if its first line is incomplete. */
function sizeOfFirst(bytes: Buffer): number {
  const end = bytes.indexOf("\r\n");
  if (end < 0) return Number.POSITIVE_INFINITY;
  const [, payload] = /^H?PUB .* (\d+)$/.exec(bytes.toString("latin1", 0, end)) ?? [];
  return end + 2 + (payload === undefined ? 0 : Number(payload) + 2);
}
