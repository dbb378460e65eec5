import { join } from "node:path";
import { connect } from "@nats-io/transport-node";
import { LocalServer } from "../../../src/drill/servers/local-server.ts";
import { fillAccount, smallStream } from "../../../test/support/fill-account.ts";
import { type BenchCase, sizeOf } from "./bench.ts";

const mebibytes = 256;

export const manyStreams: BenchCase = {
  about: "small streams in one account",
  size: 10_000,
  async run(bench) {
    await using server = await LocalServer.start({ version: "2.15" });
    const connection = await connect({ servers: server.url });
    await fillAccount(connection, { to: bench.size }).finally(() => connection.close());
    const place = join(bench.scratch, "repository");
    const repository = ["--repository", place];
    const both = [...repository, "--server", server.url];
    await bench.relight(["init", ...repository]);
    await bench.run("first backup", ["backup", ...both], { mebibytes });
    const first = await sizeOf(place);
    bench.print("  stored", first.bytes / 1000, "KB");
    await bench.run("backup without a change", ["backup", ...both], { seconds: 60, mebibytes });
    const second = await sizeOf(place);
    bench.print("  added", (second.bytes - first.bytes) / 1000, "KB", 200);
    bench.print("  objects", second.files, "objects", 500);
    await bench.run("verify", ["verify", "--read-data", ...repository], { mebibytes });
    await bench.run("forget", ["forget", "--keep-last", "1", ...repository], { mebibytes });
    const stream = smallStream(Math.floor(bench.size / 2));
    await bench.run("restore of one stream", ["restore", "latest", stream, "--as", "COPY", ...both], { mebibytes });
  },
};
