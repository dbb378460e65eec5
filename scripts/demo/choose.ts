// npm run demo [-- <name>]: demonstrates Relight on temporary servers.
import { type NamedScripts, runNamed } from "../run-named.ts";

const demos: NamedScripts = {
  undo: ["undo.ts", "back up a stream, purge it, and undo the purge (default)"],
  agent: ["agent.ts", "run an agent with its web UI, and simulate failures"],
  cluster: ["cluster.ts", "recover a cluster after the loss of a server"],
};
await runNamed("demo", import.meta.url, demos, "undo");
