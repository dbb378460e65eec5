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
    .description("change the meta group, which decides where streams are placed");
  const command = raft
    .command("peer-remove <server>")
    .aliases(["rm", "pr"])
    .summary("remove a server that will not come back, so that the cluster replaces its replicas")
    .description(
      "Removes a server for good, by its name or peer id: only then does the cluster replace its replicas. Relight refuses while\n" +
        "the server answers, while a stream is below its quorum, when no backup has a stream whose last copy is on it, and when no\n" +
        "other server can take a replica. Afterwards it waits until every group that the server was in is complete again. To\n" +
        "recover everything that was lost with a server, use relight cluster apply.",
    )
    .addOption(flagOption("backups"))
    .addOption(flagOption("allowLoss"))
    .addOption(flagOption("withoutSpare", "remove the server even if streams have fewer replicas then"))
    .addOption(flagOption("forceServer", "remove the server in spite of all reasons against it; repeat its name"))
    .addOption(yesOption())
    .addOption(dryRunOption("say what would happen to its streams and what is against it; change nothing"));
  addChangeOutputOptions(addRepositorySource(command)).addHelpText(
    "after",
    "\nExamples:\n" +
      "  relight server raft peer-remove n3 --system-context sys --dry-run\n" +
      "  relight server raft peer-remove n3 --system-context sys --backups ./all\n" +
      "\nExit codes: 0 removed and verified, or it was no member; 3 refused or declined, or removed and something is left to do;\n" +
      "1 failed; 11 a recovery of this cluster is running; 130 cancelled.\n",
  );
  addSiteOptions(addClusterOptions(command)).action((server: string, flags: RemoveFlags) =>
    performChange(command, flags, {
      server,
      asksBefore: "a server is removed",
      noCluster: "there is none to remove a server from",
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
  throw new RelightError("USAGE", "only the system account may remove a server, and no credential of it was given", {
    hint: `Give ${Flag.systemContext}, ${Flag.systemCreds}, ${Flag.systemNkey} or ${Flag.systemUser}.`,
  });
}
