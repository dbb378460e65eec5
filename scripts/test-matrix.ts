// npm run test:matrix: backs up and restores every kind of stream between all versions, and on clusters. Takes about
// ten minutes on two cores.
import { globSync } from "node:fs";
import { root, runOnServers } from "./run-on-servers.ts";

process.env.RELIGHT_MATRIX = "all";
const files = globSync("test/matrix/*.test.ts", { cwd: root });
await runOnServers(["2.9", "2.10", "2.12", "2.14", "2.15"], files);
