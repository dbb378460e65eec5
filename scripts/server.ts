// npm run server -- [version] [-- arguments of nats-server]: starts a nats-server for development, until Ctrl-C.
//
// It listens on loopback, on port 4222 if that is free, with a temporary store. Arguments override this:
// npm run server -- 2.10 -- -p 5222 -sd ./store -DV
import { once } from "node:events";
import { createServer } from "node:net";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { findServer } from "../src/drill/servers/find-server.ts";
import { LocalServer } from "../src/drill/servers/local-server.ts";
import { isRelightError } from "../src/errors.ts";

const usualPort = 4222;

const dashes = process.argv.indexOf("--", 2);
const own = process.argv.slice(2, dashes < 0 ? undefined : dashes);
const args = dashes < 0 ? [] : process.argv.slice(dashes + 1);

try {
  const { positionals } = parseArgs({ args: own, allowPositionals: true });
  if (positionals.length > 1) throw new Error("one version at most; arguments of nats-server come after --");
  const stopped = new AbortController();
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, () => stopped.abort());

  const found = await findServer({ version: positionals[0], onStep: (text) => console.error(`${text} ...`) });
  console.error(`nats-server ${found.version} (${found.from}): ${found.path}`);
  // The server refuses a store that its configuration names as well.
  const storeAt = args.findIndex((arg) => /^--?(sd|store_dir)$/.test(arg));
  const [, store] = storeAt < 0 ? [] : args.splice(storeAt, 2);
  const storeDirectory = store === undefined ? undefined : resolve(store);
  await using server = await LocalServer.start({
    binary: found.path,
    args,
    port: await freePort(usualPort),
    storeDirectory,
  });
  console.error(`store: ${storeDirectory ?? `${server.storeDirectory} (temporary)`}`);
  console.error(`log:   ${server.logPath}`);
  console.error("Press Ctrl-C to stop the server and remove its temporary files.");
  console.log(server.url);
  await Promise.race([server.ended(), once(stopped.signal, "abort")]);
  // Ctrl-C also ends the server, and its end may be reported first.
  await sleep(100);
  if (!stopped.signal.aborted) throw new Error("the server ended by itself");
} catch (error) {
  console.error((error as Error).message);
  if (isRelightError(error)) console.error(error.hint);
  process.exitCode = 1;
}

/** The usual port if it is free. Otherwise 0, so that the system chooses one. */
async function freePort(wanted: number): Promise<number> {
  const probe = createServer();
  try {
    await once(probe.listen(wanted, "127.0.0.1"), "listening");
    return wanted;
  } catch {
    return 0;
  } finally {
    probe.close();
  }
}
