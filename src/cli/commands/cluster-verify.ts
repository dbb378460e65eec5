import type { Command } from "commander";
import type { VerifiedCluster } from "../../cluster/verify/verify-cluster.ts";
import { ExitCode, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { verifiedClusterJson } from "../../results/verified-cluster-json.ts";
import { addClusterOptions } from "../options/connection-options.ts";
import { flagOption } from "../options/flag-option.ts";
import { repairFlagsOf } from "../options/hint-args.ts";
import { jsonOption, progressOption } from "../options/shared-options.ts";
import { addSiteOptions } from "../options/site-options.ts";
import { printJson, printMessage, printNotice, printText, useColor } from "../output/print-text.ts";
import { performCommand } from "../perform-command.ts";
import { connectCluster, type ProgressFlags } from "../run-command.ts";

interface VerifyFlags extends ProgressFlags {
  readonly deep?: boolean;
  readonly stream?: readonly string[];
  readonly sample?: number;
  readonly rate?: number;
  readonly all?: boolean;
  readonly allowEmpty?: boolean;
}

export function registerClusterVerify(parent: Command): void {
  const command = parent
    .command("verify")
    .summary("check that the replicas of every stream are consistent")
    .description(
      "Check that the replicas of every stream are consistent. By default, Relight compares message counts and " +
        "sequence numbers in two probes, 12 s apart. This does not detect unreadable data.\n\nWith --deep, Relight " +
        "reads every replica and reports unreadable, missing and mismatched messages. It creates temporary in-memory " +
        "consumers, but changes nothing else and triggers no leader elections.",
    )
    .addOption(flagOption("deep", "read and compare the messages on every replica of the account's streams"))
    .addOption(flagOption("stream"))
    .addOption(flagOption("sample"))
    .addOption(flagOption("rate"))
    .addOption(flagOption("all"))
    .addOption(
      flagOption("allowEmpty", "without system account access: exit with code 0, not 3, if no streams are found"),
    )
    .addOption(progressOption())
    .addOption(jsonOption())
    .addHelpText(
      "after",
      "\nExamples:\n" +
        "  relight cluster verify --system-context sys\n" +
        "  relight cluster verify --deep --stream ORDERS --system-context sys\n" +
        "  relight cluster verify --deep --sample 10000 --rate 20M --json |\n" +
        "    jq '.streams[] | select(.verdict != \"proven\")'\n" +
        "\nExit codes: 0 verified, 3 not fully verified, 13 damage found, 14 cluster unreachable, 130 cancelled.\n",
    );
  addSiteOptions(addClusterOptions(command)).action((flags: VerifyFlags) => {
    const { deep = false, stream: streams = [], sample, rate: bytesPerSecond, all = false } = flags;
    return performCommand(command, {
      validate: () => validate(flags),
      call: async ({ signal, showProgress }) => {
        const { compareReplicas } = await import("../../cluster/status/read-cluster-status.ts");
        const progress = showProgress();
        return await compareReplicas({
          connect: () => connectCluster(command, signal),
          deep,
          streams,
          sample,
          bytesPerSecond,
          signal,
          onWait: (ms) => {
            const seconds = Math.ceil(ms / 1000);
            printMessage(`Probing again in ${seconds} s to rule out replication lag.\n`);
          },
          onEvent: (event) => {
            if (event.type === "progress") {
              progress.update({ label: event.stream, phase: "reading", done: event.bytes, total: event.total });
            } else progress.finish(event.result.stream);
          },
          onNotice: (notice) => {
            progress.clear();
            printNotice(notice);
          },
        });
      },
      exitCode: ({ result, isEmpty }) =>
        isEmpty && !flags.allowEmpty ? ExitCode.incomplete : exitCodes[result.verdict],
      renderer: {
        text: async ({ result, clusterState }) => {
          const { renderVerified } = await import("../output/cluster-verified.ts");
          printText(renderVerified(result, clusterState, { all, color: useColor() }, repairFlagsOf(command)));
        },
        json: ({ result, clusterState }) =>
          printJson(verifiedClusterJson(result, clusterState, repairFlagsOf(command))),
      },
    });
  });
}

function validate(flags: VerifyFlags): void {
  if (flags.deep) return;
  for (const name of ["sample", "rate"] as const) {
    if (flags[name] !== undefined) throw new RelightError("USAGE", `--${name} requires ${Flag.deep}`);
  }
}

const exitCodes: Readonly<Record<VerifiedCluster["verdict"], ExitCode>> = {
  proven: ExitCode.ok,
  damaged: ExitCode.damaged,
  unproven: ExitCode.incomplete,
};
