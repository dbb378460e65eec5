// npm run demo [-- <name>]: shows Relight on servers of its own.
import { type NamedScripts, runNamed } from "../run-named.ts";

const demos: NamedScripts = {
  undo: ["undo.ts", "backs up a stream, purges it, and undoes that (the default)"],
  agent: ["agent.ts", "an agent and its page, with accidents that you cause"],
  cluster: ["cluster.ts", "a cluster that loses a server, and its recovery"],
};
await runNamed("demo", import.meta.url, demos, "undo");
