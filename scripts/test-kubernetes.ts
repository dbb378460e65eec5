// npm run test:kubernetes -- [word]: installs the Helm chart into a real API server with the real controllers, all on
// loopback, and runs the pods as local processes. A word chooses the files whose path has it.
import { globSync } from "node:fs";
import { pathWithKubernetes } from "../test/support/kubernetes/find-programs.ts";
import { buildIfStale } from "./build-if-stale.ts";
import { root, runOnServers } from "./run-on-servers.ts";

if (process.platform !== "linux") {
  console.error("This test needs Linux, because each pod gets a loopback address of its own.");
  process.exit(1);
}
try {
  process.env.PATH = pathWithKubernetes();
} catch (error) {
  console.error((error as Error).message);
  process.exit(1);
}
buildIfStale();
Object.assign(process.env, { RELIGHT_TEST_KUBERNETES: "1", RELIGHT_IS_BUILT: "1" });
const [word = ""] = process.argv.slice(2);
const stories = globSync("test/stories/kubernetes-*.full.test.ts", { cwd: root }).sort();
const files = ["scripts/deploy-helm.test.ts", ...stories].filter((file) => file.includes(word));
if (files.length === 0) {
  console.error(`No test file has "${word}" in its path.`);
  process.exit(2);
}
await runOnServers(["2.15"], files);
