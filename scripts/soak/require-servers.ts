import { prepareServers } from "../test/prepare-servers.ts";

/** Finds or downloads a server of each version. If one is not available, says why and ends the process with code 1. */
export async function requireServers(versions: readonly string[]): Promise<void> {
  const missing = await prepareServers(versions, console.error);
  if (missing.length === 0) return;
  console.error(missing.join("\n"));
  process.exit(1);
}
