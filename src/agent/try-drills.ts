import { ignoring } from "../errors.ts";
import { shellCommand } from "../hints/shell-command.ts";
import type { Repository } from "../repository/repository.ts";
import { lastRuns } from "../repository/snapshots/latest-entries.ts";
import type { AgentSettings } from "./configuration/settings.ts";
import type { Tried } from "./try-receivers.ts";

/** Looks for the nats-server that drills need, and downloads none. Empty if the agent makes no drills. */
export async function tryDrills(
  { targets, file }: AgentSettings,
  repository: Repository | undefined,
): Promise<Tried[]> {
  if (targets.provenWithinMs === null || !repository?.readsMessages) return [];
  const { findBundledServer, findServer } = await import("../drill/servers/find-server.ts");
  const runs = await lastRuns(repository).catch(ignoring());
  const [version] = /^\d+\.\d+/.exec(runs?.findLast(({ server }) => server)?.server ?? "") ?? [];
  const found =
    (await findServer({ version, sources: [] }).catch(ignoring("SERVER_NOT_FOUND"))) ?? (await findBundledServer());
  if (found) return [{ what: "drills", text: `nats-server ${found.version} is available`, error: undefined }];
  return [
    {
      what: "drills",
      text: `nats-server${version ? ` ${version}` : ""} not found on this host; drills will fail unless the download succeeds`,
      warning: `Add nats-server to PATH, or test the download after the first backup: ${shellCommand`relight drill restore --agent-config ${file}`}`,
      error: undefined,
    },
  ];
}
