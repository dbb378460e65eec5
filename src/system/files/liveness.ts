// A process in another container cannot be seen by its number. So it listens on a socket beside its files. The kernel
// closes that when the process ends, however it ends, and then refuses connections.
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { open, readdir, readFile, rename, rm, stat } from "node:fs/promises";
import { connect, createServer } from "node:net";
import { hostname } from "node:os";
import { join } from "node:path";
import { shortHash } from "../process-mark.ts";

/** Shows until its disposal that this process runs. Does nothing outside Linux, and on volumes without sockets. */
export async function showLife(directory: string, name: string): Promise<AsyncDisposable> {
  const server = createServer((socket) => socket.destroy()).unref();
  const staged = `.${randomBytes(8).toString("hex")}`;
  let path: string | undefined;
  try {
    const { host, boot, volume } = await viewOf(directory);
    await throughHandle(directory, staged, (short) =>
      once(server.listen({ path: short, exclusive: true }), "listening"),
    );
    path = join(directory, `${name}.${host}-${boot}-${volume}.alive`);
    // A socket refuses connections until it listens, so it gets its name only now.
    await rename(join(directory, staged), path);
  } catch {
    await rm(join(directory, staged), { force: true }).catch(() => {});
  }
  return {
    async [Symbol.asyncDispose]() {
      if (path) await rm(path, { force: true }).catch(() => {});
      server.close();
    },
  };
}

/** Whether the process with this sign has ended. After a reboot, only the host's name shows that it ran on this machine. */
export async function hasDied(directory: string, name: string): Promise<boolean> {
  try {
    const [sign] = await signsOf(directory, name);
    if (sign === undefined) return false;
    const [host, boot, volume] = sign.slice(name.length + 1).split(/[-.]/);
    const own = await viewOf(directory);
    // The socket of another machine on a shared disk refuses too, although its process may run.
    return boot === own.boot
      ? volume === own.volume && (await throughHandle(directory, sign, refuses))
      : host === own.host;
  } catch {
    return false;
  }
}

/** Removes the sign of a dead process. */
export async function removeSign(directory: string, name: string): Promise<void> {
  for (const sign of await signsOf(directory, name)) await rm(join(directory, sign), { force: true });
}

const signsOf = async (directory: string, name: string): Promise<readonly string[]> =>
  (await readdir(directory)).filter((one) => one.startsWith(`${name}.`) && one.endsWith(".alive"));

async function viewOf(directory: string): Promise<Readonly<Record<"host" | "boot" | "volume", string>>> {
  const boot = shortHash(await readFile("/proc/sys/kernel/random/boot_id", "utf8"));
  return { host: shortHash(hostname()), boot, volume: String((await stat(directory)).dev) };
}

/** The path of a socket may have only 107 bytes. */
async function throughHandle<Result>(
  directory: string,
  name: string,
  use: (path: string) => Promise<Result>,
): Promise<Result> {
  await using handle = await open(directory, "r");
  return await use(`/proc/self/fd/${handle.fd}/${name}`);
}

function refuses(path: string): Promise<boolean> {
  const socket = connect(path);
  return once(socket, "connect")
    .then(
      () => false,
      ({ code }: NodeJS.ErrnoException) => code === "ECONNREFUSED",
    )
    .finally(() => socket.destroy());
}
