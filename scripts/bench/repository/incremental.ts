import { join } from "node:path";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { LocalServer } from "../../../src/drill/servers/local-server.ts";
import { inParallel } from "../../../src/system/in-parallel.ts";
import { fillAccount, smallStream } from "../../../test/support/fill-account.ts";
import { answer, fetchAvailable } from "../../../test/support/pull.ts";
import { type BenchCase, middle, type Run } from "./bench.ts";

const maxCpuRatio = 1.15;

export const incremental: BenchCase = {
  about: "small streams, a quarter with a consumer, in incremental backups",
  size: 1_000,
  release: "d20d8b36",
  async run(bench) {
    await using server = await LocalServer.start({ version: "2.15" });
    await using resources = new AsyncDisposableStack();
    const connection = resources.adopt(await connect({ servers: server.url }), (open) => open.close());
    await fillAccount(connection, { to: bench.size });
    const builds = [undefined, bench.release?.program].map((program, index) => ({
      program,
      repository: ["--repository", join(bench.scratch, `repository-${index}`)],
    }));
    const backUp = ({ program, repository }: (typeof builds)[number]): Promise<Run> =>
      bench.relight(["backup", ...repository, "--server", server.url], { program, servers: [server] });
    for (const build of builds) {
      await bench.relight(["init", ...build.repository], { program: build.program });
      await backUp(build);
    }
    for (const percentChanged of [0, 10, 100]) {
      const runs = builds.map((): Run[] => []);
      for (let round = 0; round < bench.rounds; round++) {
        await changeStreams(connection, Math.floor((bench.size * percentChanged) / 100));
        for (const [index, build] of builds.entries()) runs[index]?.push(await backUp(build));
      }
      const [ours = [], theirs = []] = runs;
      const what = `${percentChanged} % changed`;
      const beside = bench.release?.commit ?? "";
      bench.compare(what, ours, []);
      bench.ratios.push(
        { what: `${what}, CPU`, beside, ratio: middle(ours, "cpu") / middle(theirs, "cpu"), goal: maxCpuRatio },
        { what: `${what}, server CPU`, beside, ratio: middle(ours, "serverCpu") / middle(theirs, "serverCpu") },
      );
    }
  },
};

/** Each stream gets a message, and each consumer acknowledges one. */
async function changeStreams(connection: NatsConnection, count: number): Promise<void> {
  const indexes = Array.from({ length: count }, (_, index) => index);
  await inParallel(indexes, 8, async (index) => {
    const stream = smallStream(index);
    await connection.request(`${stream}.0`, "new", { timeout: 60_000 });
    if (index % 4 === 0) await answer(connection, await fetchAvailable(connection, stream, "reader", 1));
  });
}
