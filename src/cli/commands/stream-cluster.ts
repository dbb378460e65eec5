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
  "\nExit codes: 0 success or nothing to do, 1 failed, 3 rejected or declined (no changes made), 11 another " +
  "recovery is running, 130 cancelled.\n";

/**
 * The commands of `nats stream cluster` that change a stream's group, with checks before and verification after each.
 */
export function registerStreamCluster(parent: Command): void {
  const cluster = parent.command("cluster").alias("c").description("manage the replicas and leader of a stream");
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
    .summary("remove a stream replica and replace it on another server")
    .description(
      "Remove a stream replica from a server and wait for its replacement on another server to catch up. The " +
        "removal is rejected if the replica is the only one or is required for quorum, no other server can take it, " +
        "another change to the stream is in progress, or the replicas have diverged.",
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
    .summary("elect a new leader for a stream")
    .description(
      "Make the stream leader step down, and wait for a new leader to be elected. System account credentials are " +
        "not required. On nats-server 2.11 or later, use --preferred to choose the new leader.",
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
    .summary("move a stream replica off a running server")
    .description(
      "Move a stream replica, including its messages and consumers, off a running server. Use this to drain a " +
        "server before replacing it. Single-replica streams are supported. The meta leader chooses the destination " +
        "according to the stream's placement rules.",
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
  command.addOption(dryRunOption("show the change and failed safety checks without applying it"));
  return addConnectionOptions(addSystemOptions(addChangeOutputOptions(command)));
}

async function changeStream(command: Command, flags: ChangeFlags, change: StreamChange): Promise<void> {
  const removes = change.verb === "peer-remove";
  await performChange(command, flags, {
    server: removes ? change.server : undefined,
    asksBefore: removes ? "deleting a replica" : undefined,
    noCluster: "change replicas or leaders",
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
  throw new RelightError("AUTH_FAILED", "changing a stream requires credentials for the stream's account");
}
