import { randomInt } from "node:crypto";
import { once } from "node:events";
import { createServer, type Server } from "node:net";

// Systems use higher ports for outgoing connections, which could take the port of a server while it restarts.
const lowest = 20_000;
const highest = 32_000;
const blockSize = 16;
/** A process that runs for months gives its oldest blocks back. */
const maxBlocks = 16;

/** Each listens on the first port of a block, which tells other processes that the block is taken. */
const blocks: Server[] = [];
const unused: number[] = [];

/**
 * Finds `count` free loopback ports, and keeps them from other Relight processes even while nothing listens on them.
 * Two clusters would join if one of them took the route port of the other's stopped node.
 */
export async function freePorts(count: number): Promise<readonly number[]> {
  const ports: number[] = [];
  for (let attempt = 0; ports.length < count && attempt < 1_000; attempt++) {
    const port = unused.shift();
    if (port === undefined) await takeBlock();
    else if (await isFree(port)) ports.push(port);
  }
  if (ports.length < count) throw new Error(`failed to find ${count} free ports on localhost`);
  return ports;
}

async function takeBlock(): Promise<void> {
  const first = lowest + blockSize * randomInt((highest - lowest) / blockSize);
  const holder = await listen(first);
  if (!holder) return;
  if (blocks.push(holder.unref()) > maxBlocks) blocks.shift()?.close();
  for (let port = first + 1; port < first + blockSize; port++) unused.push(port);
}

const isFree = async (port: number): Promise<boolean> => (await listen(port))?.close() !== undefined;

/** Returns undefined if the port is taken. */
async function listen(port: number): Promise<Server | undefined> {
  const server = createServer((socket) => socket.destroy());
  return await once(server.listen(port, "127.0.0.1"), "listening").then(
    () => server,
    () => undefined,
  );
}
