import type { Command } from "commander";
import { ExitCode } from "../../errors.ts";
import { suggested } from "../../hints/shell-command.ts";
import { passedText } from "../../maintenance/overview/partial-drills.ts";
import type {
  DrilledStream,
  RestoreDrillEvent,
  RestoreDrillReport,
} from "../../maintenance/overview/restore-drill-report.ts";
import type { LateShard } from "../../repository/runs/late-shards.ts";
import type { StreamName } from "../../repository/snapshots/kept-backups.ts";
import { isInShard } from "../../repository/snapshots/shard.ts";
import { drillHistoryJson, restoreDrillJson } from "../../results/drill-json.ts";
import { expiredJson } from "../../results/expired-json.ts";
import { lateShardsJson } from "../../results/repository-json.ts";
import { countText, groupDigits } from "../../text/text.ts";
import { formatSeconds, spanText } from "../../time/duration.ts";
import { flagOption } from "../options/flag-option.ts";
import { snapshotName } from "../options/moments.ts";
import { openRepositoryFromFlags } from "../options/open-sites.ts";
import { addRepositoryOptions, examples, type RepositoryFlags } from "../options/repository-options.ts";
import { type ShardFlags, shardOption } from "../options/shard-option.ts";
import { jsonOption, progressOption } from "../options/shared-options.ts";
import { addSiteOptions } from "../options/site-options.ts";
import { streamInRepository } from "../options/values.ts";
import { printLateShards } from "../output/late-shards.ts";
import { exitCodeOfExpired, printExpired } from "../output/left-out.ts";
import { printJson, printMessage, printNotice, printText } from "../output/print-text.ts";
import { renderTable } from "../output/table.ts";
import type { CommandContext } from "../perform-command.ts";
import { performCommand } from "../perform-command.ts";
import { tool } from "../version.ts";

interface Flags extends RepositoryFlags, ShardFlags {
  readonly serverVersion?: string;
  readonly liftMaxAge?: boolean;
  readonly maxSpace?: number;
}

export function registerDrillRestore(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("restore")
      .argument("[snapshot]", "", snapshotName, "latest")
      .argument("[streams...]", "", streamInRepository)
      .summary("test a restore on a temporary server and verify the result")
      .description(
        "Restore a snapshot to a temporary nats-server on localhost, kill and restart the server, and compare " +
          "every message and consumer with the backup. The report is saved in the repository " +
          "(see `relight drill list`). The drill changes nothing else and never connects to your servers.\n\n" +
          "If a stream exceeds the available disk space, only its newest messages are restored. " +
          "The older messages are verified by reading " +
          "them from the repository.\n\nWith --all-accounts, the drill restores the whole site, including accounts. " +
          "Pass your disaster recovery keys to confirm that they are sufficient.",
      ),
  )
    .addOption(flagOption("serverVersion", "nats-server version, downloaded if needed (default: same as the backup)"))
    .addOption(flagOption("liftMaxAge", "test a restore with --lift-max-age, which keeps messages older than max_age"))
    .addOption(flagOption("maxSpace"))
    .addOption(shardOption("drill"))
    .addOption(progressOption("no effect (this command always prints log lines)"))
    .addOption(jsonOption("print the final report as JSON"))
    .addHelpText(
      "after",
      "\nExamples:\n" +
        "  relight drill restore -r /backups/nats\n" +
        "  relight drill restore latest ORDERS --server-version 2.12 -r /backups/nats\n" +
        "  relight drill restore --all-accounts --system-creds sys.creds \\\n" +
        "    --signing-keys ./keys -r /backups/nats\n" +
        "\nExit codes: 0 drill passed or the shard has no streams, 1 the backup has no streams, 3 some backups have\n" +
        "expired, 10 repository not found, 12 wrong password or write-only key, 15 drill failed, 130 cancelled.\n",
    );
  addSiteOptions(command, "on-request").action(async (snapshot: string, streams: readonly string[], flags: Flags) => {
    const { RestoreDrillPrinter } = await import("../output/restore-drill-printer.ts");
    const printer = new RestoreDrillPrinter();
    await performCommand<Drilled, RestoreDrillEvent>(command, {
      call: (context) => drill(context, snapshot, streams, flags),
      exitCode: ({ report, expired }) =>
        report.passed || report.isSkipped ? exitCodeOfExpired(expired) : ExitCode.drillFailed,
      renderer: {
        eventText: (event) => printer.take(event),
        eventJson: (event) => event.kind === "preparing" && printMessage(`${event.text}\n`),
        text: ({ report }) => printer.end(report),
        json: ({ report, late, expired }) =>
          printJson({ ...restoreDrillJson(report), ...lateShardsJson(late), ...expiredJson(expired) }),
        remarks: ({ late, expired }) => {
          printLateShards(late);
          printExpired(expired);
        },
      },
    });
  });
}

interface Drilled {
  readonly report: RestoreDrillReport;
  readonly late: readonly LateShard[];
  readonly expired: readonly StreamName[];
}

async function drill(
  { command, signal, onEvent }: CommandContext<RestoreDrillEvent>,
  snapshot: string,
  streams: readonly string[],
  { serverVersion, ...flags }: Flags,
): Promise<Drilled> {
  const { drillRestore, lateShardsOf } = await import("../../drill/restore/drill-restore.ts");
  const { drillSite } = await import("../../drill/site/drill-site.ts");
  const { givenKeys } = await import("../site-drill-keys.ts");
  const keys = givenKeys(command);
  const repository = await openRepositoryFromFlags(flags);
  let expired: readonly StreamName[] = [];
  const report = await (keys ? drillSite : drillRestore)(repository, {
    keys: keys ?? {},
    snapshot,
    streams,
    serverVersion,
    tool,
    signal,
    liftMaxAge: flags.liftMaxAge,
    maxBytes: flags.maxSpace,
    shard: flags.shard,
    onUnreported: ({ message }) => {
      const hint = "The result is valid, but the drill will not appear in `relight drill list` or the web UI.";
      printNotice({ text: `failed to save the drill report: ${message}`, hint });
    },
    onExpired: (skipped) => {
      expired = skipped.filter((stream) => isInShard(stream, flags.shard));
    },
    backupCommand: (backup) => suggested`relight drill restore ${backup.snapshot} ${backup.stream}`,
    onEvent,
  });
  const late = await lateShardsOf(repository, { snapshot, streams, shard: flags.shard });
  return { report, late, expired };
}

export function registerDrillList(parent: Command): void {
  const command = addRepositoryOptions(
    parent.command("list").summary("show when each stream was last restore-tested"),
  ).addOption(jsonOption());
  command.addHelpText("after", examples("drill list -r /backups/nats"));
  command.action((flags: RepositoryFlags) =>
    performCommand(command, {
      endsWithReader: true,
      call: async () => {
        const { lastDrills } = await import("../../maintenance/overview/last-drills.ts");
        return await lastDrills(await openRepositoryFromFlags(flags));
      },
      renderer: {
        text: (histories) => {
          const rows = histories.map(({ account, stream, proven, failed }) => [
            `${account}/${stream}`,
            proven ? minute(proven.time) : "never",
            proven?.backup ? spanText(proven.backup.ageMs) : "",
            ...(proven ? restoredCells(proven.stream) : ["", ""]),
            proven?.serverVersion ?? "",
            failed ? `FAILED ${minute(failed.time)}` : "",
          ]);
          printText(
            renderTable(["Stream", "Last passed (UTC)", "Backup age", "Messages", "Restore time", "Server", ""], rows),
          );
        },
        json: (histories) => printJson(drillHistoryJson(histories)),
      },
    }),
  );
}

function restoredCells({ messages, restoreSeconds, partial }: DrilledStream): readonly string[] {
  if (!partial) return [groupDigits(messages), formatSeconds(restoreSeconds)];
  const all = groupDigits(messages + partial.read.messages);
  return [`${groupDigits(messages)} of ${all}`, `${formatSeconds(partial.estimatedSeconds)} (estimated total)`];
}

const minute = (time: Date): string => time.toISOString().slice(0, 16).replace("T", " ");

export function registerDrillVerifyReport(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("verify-report")
      .argument("<signature>", "signature printed on the report")
      .summary("verify the signature of a drill report")
      .description(
        "Verify the signature of a drill report and show the stored result for comparison with your copy. A valid " +
          "signature can only be created with the repository key.",
      ),
  ).addOption(jsonOption("print the original drill report as JSON"));
  command.addHelpText(
    "after",
    `${examples("drill verify-report 5f1c9a02-0d6b7e9c41f2a8835be07c1d94f6a2e3")}\nExit codes: 0 valid signature, ` +
      "10 repository not found, 12 wrong password, 13 invalid signature or report not found.\n",
  );
  command.action((signature: string, flags: RepositoryFlags) =>
    performCommand(command, {
      endsWithReader: true,
      call: async () => {
        const { signedReport } = await import("../../drill/restore/sign-report.ts");
        return await signedReport(await openRepositoryFromFlags(flags), signature);
      },
      renderer: {
        text: async (signed) => {
          const { drillDocument } = await import("../../web/server/documents/drills-document.ts");
          const { at, passed, serverVersion, messages, totalMs, results, backup } = drillDocument(signed);
          const time = `${at.slice(0, 16).replace("T", " ")} UTC`;
          const took = `${formatSeconds(totalMs / 1_000)} (nats-server ${serverVersion})`;
          printText(
            "The signature is valid. Your copy should match this stored report:\n\n" +
              `Time:     ${time}\n` +
              `Result:   ${passed ? passedText(signed.report.streams) : "drill failed"}\n` +
              (backup ? `Backup:   ${backup.text}\n` : "") +
              `Streams:  ${groupDigits(results.length)} (${countText(messages, "message")})\n` +
              `Duration: ${took}\n\n`,
          );
          const rows = results.map((one) => [one.stream, groupDigits(one.messages), one.text]);
          printText(renderTable(["Stream", "Messages", "Result"], rows));
        },
        json: ({ report }) => printJson(restoreDrillJson(report)),
      },
    }),
  );
}
