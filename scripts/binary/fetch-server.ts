import { offers, serverSources } from "../../src/drill/servers/find-server.ts";
import type { Machine } from "../../src/drill/servers/run-program.ts";
import { defaultServerVersion, minorOf } from "../../src/drill/servers/server-versions.ts";

/**
 * Writes the newest nats-server for a machine to `target`, and returns its version. It comes from the sources in
 * $RELIGHT_SERVER_SOURCES, and never from PATH or the cache, whose origin nobody knows.
 */
export async function fetchServer(machine: Machine, target: string): Promise<string> {
  const isOwn = machine.platform === process.platform && machine.arch === process.arch;
  const failures: string[] = [];
  for (const { source, version } of offers(
    serverSources(process.env),
    defaultServerVersion,
    minorOf(defaultServerVersion),
  )) {
    try {
      await source.fetch(version, target, process.env, isOwn ? undefined : machine, { onStep: console.error });
      return version;
    } catch (error) {
      failures.push(`\n  - ${source.title}, ${version}: ${(error as Error).message}`);
    }
  }
  throw new Error(`no nats-server for ${machine.platform}-${machine.arch} could be downloaded:${failures.join("")}`);
}
