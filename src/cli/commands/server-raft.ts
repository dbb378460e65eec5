import type { NatsConnection } from "@nats-io/nats-core";
import type { Command } from "commander";
import type { ClusterSession } from "../../cluster/apply/cluster-session.ts";
import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { addClusterOptions } from "../options/connection-options.ts";
import { flagOption } from "../options/flag-option.ts";
import { addRepositorySource, type BackupSourceFlags, openBackupSources } from "../options/recovery-options.ts";
import { dryRunOption, yesOption } from "../options/shared-options.ts";
import { addSiteOptions } from "../options/site-options.ts";
import { tool } from "../version.ts";
import { addChangeOutputOptions, type ChangeFlags, performChange } from "./cluster-change.ts";

interface RemoveFlags extends ChangeFlags, BackupSourceFlags {
  readonly allowLoss?: readonly string[];
  readonly withoutSpare?: boolean;
}

/** `nats server raft peer-remove`, with checks before it and verification after it. */
export function registerServerRaft(parent: Command): void {
  const raft = parent
    .command("raft")
    .aliases(["cluster", "r"])
    .description("manage the members of the JetStream meta group");
  const command = raft
    .command("peer-remove <server>")
    .aliases(["rm", "pr"])
    .summary("permanently remove a failed server from the cluster")
    .description(
      "Permanently remove a server by name or peer ID, so that the cluster can replace its replicas. The removal " +
        "is rejected if the server is still responding, a stream has no quorum, the server has the last replica of a " +
        "stream with no backup, or no other server can take a replica. Relight then waits for all affected Raft " +
        "groups to recover.\n\nTo also restore the streams that were lost with the server, " +
        "use `relight cluster apply`.",
    )
    .addOption(flagOption("backups"))
    .addOption(flagOption("allowLoss"))
    .addOption(flagOption("withoutSpare", "remove the server even if this leaves streams under-replicated"))
    .addOption(flagOption("forceServer", "override the safety checks (the value must be the server name)"))
    .addOption(yesOption())
    .addOption(dryRunOption("show the affected streams and failed safety checks without making changes"));
  addChangeOutputOptions(addRepositorySource(command)).addHelpText(
    "after",
    "\nExamples:\n" +
      "  relight server raft peer-remove n3 --system-context sys --dry-run\n" +
      "  relight server raft peer-remove n3 --system-context sys --backups ./all\n" +
      "\nExit codes: 0 server removed or not a member, 1 failed, 3 rejected, declined or manual action required,\n" +
      "11 another recovery is running, 130 cancelled.\n",
  );
  addSiteOptions(addClusterOptions(command)).action((server: string, flags: RemoveFlags) =>
    performChange(command, flags, {
      server,
      asksBefore: "removing a server",
      noCluster: "remove a peer",
      connection: systemOf,
      change: async ({ connection, session, request, confirm, options }) => {
        const { removeServer } = await import("../../cluster/change/remove-server.ts");
        const sources = await openBackupSources(options, flags, () => session);
        const { allowLoss: released = [], withoutSpare = false } = flags;
        const words = { released, restore: [], drain: [], withoutSpare };
        const { session: account, others, unopened, jwts } = session;
        return removeServer(
          { ...request, server, system: connection, account, others, unopened, jwts, words, ...sources, tool, confirm },
          options,
        );
      },
    }),
  );
}

function systemOf({ system }: ClusterSession): NatsConnection {
  if (system) return system;
  throw new RelightError("USAGE", "removing a server requires system account credentials", {
    hint: `Pass ${Flag.systemContext}, ${Flag.systemCreds}, ${Flag.systemNkey} or ${Flag.systemUser}.`,
  });
}
