// npm run bench -- directory --streams 2000: measures the backup of an account with many small streams, and a restore
// that finds all of them on the server.
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "@nats-io/transport-node";
import { LocalServer } from "../../../src/drill/servers/local-server.ts";
import { fillAccount } from "../../../test/support/fill-account.ts";
import { type Measured, measure, report } from "../measure-command.ts";

/** `relight`: the command with its first arguments. `natsCli`: undefined if it is not installed. */
export async function benchStreams(
  version: string,
  options: { readonly streams: number; readonly rounds: number; readonly relight: readonly string[] },
  natsCli: string | undefined,
): Promise<void> {
  await using server = await LocalServer.start({ version });
  const scratch = await mkdtemp(join(tmpdir(), "relight-bench-"));
  const run = async (command: readonly string[]): Promise<Measured> => {
    const measured = await measure(command);
    if (measured.code !== 0) throw new Error(`${command.join(" ")}: ${measured.said}`);
    return measured;
  };
  try {
    const connection = await connect({ servers: server.url });
    await fillAccount(connection, { to: options.streams }).finally(() => connection.close());
    const backups: [Measured[], Measured[]] = [[], []];
    const skips: Measured[] = [];
    for (let round = 0; round < options.rounds; round++) {
      const own = join(scratch, `relight-${round}`);
      const peer = join(scratch, `nats-${round}`);
      const ours = [...options.relight, "account"];
      const flags = ["-s", server.url, "--no-progress"];
      backups[0].push(await run([...ours, "backup", own, ...flags]));
      if (natsCli) backups[1].push(await run([natsCli, "-s", server.url, "account", "backup", peer, "--force"]));
      skips.push(await run([...ours, "restore", own, "--if-exists", "skip", ...flags]));
      for (const directory of [own, peer]) await rm(directory, { recursive: true, force: true });
    }
    report(`${server.version} backup of ${options.streams} streams`, ...backups);
    report(`${server.version} skipping ${options.streams} streams`, skips, []);
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
}
