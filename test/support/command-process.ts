// Runs commands one after another, for `runRelight`. Its arguments are the module with `main`, and a mark that follows
// each command's output. A command has ended when a process of its own would have: when the event loop is empty.
import { once } from "node:events";
import { rememberDerivedKeys } from "./remember-derived-keys.ts";
import { shareWorkers } from "./share-workers.ts";
import { type Surroundings, setSurroundings } from "./surroundings.ts";

export interface CommandOrder extends Surroundings {
  readonly args: readonly string[];
  /** Like `2>&1`. Two pipes would not keep the order of the lines. */
  readonly mergesOutput?: boolean;
}

export type ParentMessage = { readonly id: string; readonly order: CommandOrder } | "list-handles";
export type CommandMessage =
  { readonly kind: "returned"; readonly id: string } | { readonly kind: "handles"; readonly text: string };

rememberDerivedKeys();
shareWorkers({ built: false });
const [module = "", mark] = process.argv.slice(2);
const { main } = (await import(module)) as typeof import("../../src/cli/main.ts");

const tell = (message: CommandMessage): void => void process.send?.(message);

/** What keeps the event loop alive, with the addresses of sockets. */
function listHandles(): string {
  // Otherwise the report looks up the name of each address.
  Object.assign(process.report, { excludeNetwork: true });
  const { libuv } = process.report.getReport() as { readonly libuv: readonly Record<string, unknown>[] };
  const active = libuv.filter((handle) => handle.is_active && handle.is_referenced);
  return [process.getActiveResourcesInfo().join(", "), ...active.map((handle) => JSON.stringify(handle))].join("\n");
}

async function run(id: string, { args, mergesOutput, ...surroundings }: CommandOrder): Promise<void> {
  // Cached code fits only one set of V8's flags, so this process would replace the cache of commands that run alone.
  setSurroundings({ ...surroundings, env: { ...surroundings.env, NODE_DISABLE_COMPILE_CACHE: "1" } });
  // Commands read it to suggest what was typed.
  process.argv = [...process.argv.slice(0, 2), ...args];
  process.channel?.unref();
  // What Node exits with if `main` never settles.
  process.exitCode = 13;
  const earlier = process.listeners("exit");
  const { write } = process.stderr;
  if (mergesOutput) process.stderr.write = process.stdout.write.bind(process.stdout);
  const code = await main(args);
  tell({ kind: "returned", id });
  await once(process, "beforeExit");
  process.stderr.write = write;
  process.exitCode = undefined;
  process.stderr.write(`${mark}`);
  for (const listener of process.listeners("exit").filter((one) => !earlier.includes(one))) {
    process.off("exit", listener);
    listener(code);
  }
  for (const stream of [process.stdout, process.stderr])
    stream.removeAllListeners("error").write(`${mark}${code}${mark}`);
  process.channel?.ref();
}

process.on("message", (message: ParentMessage) => {
  if (message === "list-handles") tell({ kind: "handles", text: listHandles() });
  else void run(message.id, message.order);
});
