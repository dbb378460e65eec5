import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";

/** Saves contexts of the `nats` CLI where the commands of a test with this home directory find them. */
export async function saveContexts(home: string, contexts: Readonly<Record<string, object>>): Promise<void> {
  const directory = join(home, "nats", "context");
  await mkdir(directory, { recursive: true });
  for (const [name, context] of Object.entries(contexts))
    await writeFile(join(directory, `${name}.json`), JSON.stringify(context));
}
