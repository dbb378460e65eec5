import type { Command } from "commander";
import type { ClusterSession } from "../../cluster/apply/cluster-session.ts";
import type { StreamChange } from "../../cluster/change/group-facts.ts";
import { RelightError } from "../../errors.ts";
import type { Session } from "../../jetstream/session.ts";
import { shownName } from "../../text/visible-text.ts";
import { addConnectionOptions, addSystemOptions } from "../options/connection-options.ts";
import { flagOption } from "../options/flag-option.ts";
import { dryRunOption, yesOption } from "../options/shared-options.ts";
import { tool } from "../version.ts";
import { addChangeOutputOptions, type ChangeFlags, performChange } from "./cluster-change.ts";

interface StreamChangeFlags extends ChangeFlags {
  readonly preferred?: string;
  readonly from?: string;
}

const exitCodes =
  "\nExit codes: 0 done and verified, or nothing to do; 3 refused or declined, and nothing was changed; 1 failed; 11 a recovery of\n" +
  "this cluster is running; 130 cancelled.\n";

/**
 * The commands of `nats stream cluster` that change a stream's group, with checks before and verification after each.
 */
export function registerStreamCluster(parent: Command): void {
  const cluster = parent.command("cluster").alias("c").description("change a stream's replicas and its leader");
  registerPeerRemove(cluster);
  registerStepDown(cluster);
  registerMove(cluster);
}

function registerPeerRemove(parent: Command): void {
  const command = parent
    .command("peer-remove")
    .argument("<stream>", "", shownName)
    .argument("<server>")
    .alias("pr")
    .summary("replace a stream's replica on a server by one on another server")
    .description(
      "Removes a server's replica of a stream, so that another server gets one. Relight refuses to remove the only replica, or one\n" +
        "that the quorum needs. It also refuses while no other server can take the replica, while the stream is being changed, and\n" +
        "when its replicas differ. Afterwards it waits until all replicas are current.",
    )
    .addOption(flagOption("forceServer"))
    .addOption(yesOption());
  addChangeOptions(command).addHelpText(
    "after",
    "\nExamples:\n" +
      "  relight stream cluster peer-remove ORDERS n3 --system-context sys\n" +
      "  relight stream cluster peer-remove ORDERS n3 --system-context sys --dry-run\n" +
      exitCodes,
  );
  command.action((stream: string, server: string, flags: StreamChangeFlags) =>
    changeStream(command, flags, { verb: "peer-remove", stream, server }),
  );
}

function registerStepDown(parent: Command): void {
  const command = parent
    .command("step-down")
    .argument("<stream>", "", shownName)
    .aliases(["stepdown", "sd", "elect", "down", "d"])
    .summary("give a stream another leader")
    .description(
      "Makes the leader of a stream step down, and waits until another replica is the leader. It needs no credential of the system\n" +
        "account. With nats-server 2.11 and newer you can choose the new leader.",
    )
    .addOption(flagOption("preferred"));
  addChangeOptions(command).addHelpText(
    "after",
    `\nExamples:\n  relight stream cluster step-down ORDERS\n  relight stream cluster step-down ORDERS --preferred n2\n${exitCodes}`,
  );
  command.action((stream: string, flags: StreamChangeFlags) =>
    changeStream(command, flags, { verb: "step-down", stream, preferred: flags.preferred ?? null }),
  );
}

function registerMove(parent: Command): void {
  const command = parent
    .command("move")
    .argument("<stream>", "", shownName)
    .summary("move a stream's replica from a running server to another one")
    .description(
      "Moves a replica with all its messages and consumers from a running server to another one. Use it to empty a server before you\n" +
        "replace it; it works for streams with one replica too. The meta leader chooses the new server among those that the\n" +
        "stream's placement allows.",
    )
    .addOption(flagOption("from").makeOptionMandatory());
  addChangeOptions(command).addHelpText(
    "after",
    `\nExamples:\n  relight stream cluster move AUDIT --from n2 --system-context sys\n${exitCodes}`,
  );
  command.action((stream: string, flags: StreamChangeFlags) =>
    changeStream(command, flags, { verb: "move", stream, server: flags.from ?? "" }),
  );
}

function addChangeOptions(command: Command): Command {
  command.addOption(dryRunOption("say what it would do and what is against it; change nothing"));
  return addConnectionOptions(addSystemOptions(addChangeOutputOptions(command)));
}

async function changeStream(command: Command, flags: ChangeFlags, change: StreamChange): Promise<void> {
  const removes = change.verb === "peer-remove";
  await performChange(command, flags, {
    server: removes ? change.server : undefined,
    asksBefore: removes ? "a replica is deleted" : undefined,
    noCluster: "a stream has one replica there",
    connection: accountOf,
    change: async ({ connection, session, request, confirm, options }) => {
      const operation = await import("../../cluster/change/change-stream.ts");
      return operation.changeStream(
        {
          ...request,
          change,
          account: connection,
          system: session.system,
          tool,
          confirm: confirm && (({ step }) => confirm(step)),
        },
        options,
      );
    },
  });
}

function accountOf({ session }: ClusterSession): Session {
  if (session) return session;
  throw new RelightError("AUTH_FAILED", "a stream can be changed only with a user of its own account");
}
