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
import { formatSeconds } from "../../time/duration.ts";
import { flagOption } from "../options/flag-option.ts";
import { snapshotName } from "../options/moments.ts";
import { openRepository } from "../options/open-sites.ts";
import { addRepositoryOptions, examples, type RepositoryFlags } from "../options/repository-options.ts";
import { type ShardFlags, shardOption } from "../options/shard-option.ts";
import { jsonOption, progressOption } from "../options/shared-options.ts";
import { addSiteOptions } from "../options/site-options.ts";
import { streamInRepository } from "../options/values.ts";
import { printLateShards } from "../output/late-shards.ts";
import { exitCodeOfExpired, printExpired } from "../output/left-out.ts";
import { printJson, printNotice, printText } from "../output/print-text.ts";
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
      .summary("restore a repository into a test server, and compare everything")
      .description(
        "Starts a nats-server on this machine's loopback and in a temporary directory, and restores the streams of a snapshot into\n" +
          "it. It kills the server, starts it again, and compares every message and consumer with the backup. The repository keeps the\n" +
          "report: see `relight drill list`. It changes nothing else, and needs no running server.\n" +
          "Of a stream that does not fit into the space, it restores the newest part, and verifies the rest by reading it.\n" +
          "With --all-accounts it rehearses the restore of the whole site, accounts included. Give it the keys that you keep for a\n" +
          "disaster, and it proves that they are enough. It never connects to your servers.",
      ),
  )
    .addOption(flagOption("serverVersion", "version of nats-server, fetched if it is missing (default: the backup's)"))
    .addOption(
      flagOption("liftMaxAge", "drill a restore with --lift-max-age, which keeps messages that are older than max_age"),
    )
    .addOption(flagOption("maxSpace"))
    .addOption(shardOption("drill"))
    .addOption(progressOption("has no effect: this command always prints lines"))
    .addOption(jsonOption("one JSON document on stdout, at the end"))
    .addHelpText(
      "after",
      "\nExamples:\n" +
        "  relight drill restore -r /backups/nats\n" +
        "  relight drill restore latest ORDERS --server-version 2.12 -r /backups/nats\n" +
        "  relight drill restore --all-accounts --system-creds sys.creds \\\n" +
        "    --signing-keys ./keys -r /backups/nats\n" +
        "\nExit codes: 0 everything came back, 15 something did not, 12 wrong password or a write-only key, 10 no repository,\n" +
        "3 some backups have expired, 130 cancelled.\n",
    );
  addSiteOptions(command, "on-request").action(async (snapshot: string, streams: readonly string[], flags: Flags) => {
    const { RestoreDrillPrinter } = await import("../output/restore-drill-printer.ts");
    const printer = new RestoreDrillPrinter();
    await performCommand<Drilled, RestoreDrillEvent>(command, {
      call: (context) => drill(context, snapshot, streams, flags),
      exitCode: ({ report, expired }) => (report.passed ? exitCodeOfExpired(expired) : ExitCode.drillFailed),
      renderer: {
        eventText: (event) => printer.take(event),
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
  const { givenKeys } = await import("../given-keys.ts");
  const keys = givenKeys(command);
  const repository = await openRepository(flags);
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
      const hint = "The result below holds, but `relight drill list` and the web UI will not show this drill.";
      printNotice({ text: `the report was not stored: ${message}`, hint });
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
    parent.command("list").summary("show when each stream of a repository was last proven to restore"),
  ).addOption(jsonOption());
  command.addHelpText("after", examples("drill list -r /backups/nats"));
  command.action((flags: RepositoryFlags) =>
    performCommand(command, {
      endsWithReader: true,
      call: async () => {
        const { lastDrills } = await import("../../maintenance/overview/last-drills.ts");
        return await lastDrills(await openRepository(flags));
      },
      renderer: {
        text: (histories) => {
          const rows = histories.map(({ account, stream, proven, failed }) => [
            `${account}/${stream}`,
            proven ? minute(proven.time) : "never",
            ...(proven ? restoredCells(proven.stream) : ["", ""]),
            proven?.serverVersion ?? "",
            failed ? `FAILED ${minute(failed.time)}` : "",
          ]);
          printText(renderTable(["Stream", "Last proven (UTC)", "Messages", "Restored in", "Server", ""], rows));
        },
        json: (histories) => printJson(drillHistoryJson(histories)),
      },
    }),
  );
}

function restoredCells({ messages, restoreSeconds, partial }: DrilledStream): readonly string[] {
  if (!partial) return [groupDigits(messages), formatSeconds(restoreSeconds)];
  const all = groupDigits(messages + partial.read.messages);
  return [`${groupDigits(messages)} of ${all}`, `${formatSeconds(partial.estimatedSeconds)} (estimate for all)`];
}

const minute = (time: Date): string => time.toISOString().slice(0, 16).replace("T", " ");

export function registerDrillVerifyReport(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("verify-report")
      .argument("<signature>", "as the report has it")
      .summary("check the signature of a printed report, and show what it has to say")
      .description(
        "Finds the drill that a signature belongs to, and shows its result, so that it can be compared with the paper. Without the\n" +
          "repository's key nobody can make a signature.",
      ),
  ).addOption(jsonOption("the document that the drill itself had with --json"));
  command.addHelpText(
    "after",
    `${examples("drill verify-report 5f1c9a02-0d6b7e9c41f2a8835be07c1d94f6a2e3")}\n` +
      "Exit codes: 0 the signature is right, 13 it is wrong or its report is gone, 12 wrong password, 10 no repository.\n",
  );
  command.action((signature: string, flags: RepositoryFlags) =>
    performCommand(command, {
      endsWithReader: true,
      call: async () => {
        const { signedReport } = await import("../../drill/restore/sign-report.ts");
        return await signedReport(await openRepository(flags), signature);
      },
      renderer: {
        text: async (signed) => {
          const { drillDocument } = await import("../../web/server/documents/drills-document.ts");
          const { at, passed, serverVersion, messages, totalMs, results } = drillDocument(signed);
          const time = `${at.slice(0, 16).replace("T", " ")} UTC`;
          const took = `${formatSeconds(totalMs / 1_000)}, on nats-server ${serverVersion}`;
          printText(
            "The signature is right. The report has to say:\n\n" +
              `${time}: ${passed ? passedText(signed.report.streams) : "not everything came back"}, ` +
              `${countText(results.length, "stream")} with ${countText(messages, "message")} in ${took}\n\n`,
          );
          const rows = results.map((one) => [one.stream, groupDigits(one.messages), one.text]);
          printText(renderTable(["Stream", "Messages", "Compared with the backup"], rows));
        },
        json: ({ report }) => printJson(restoreDrillJson(report)),
      },
    }),
  );
}
