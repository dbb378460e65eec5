import { Command, Option } from "commander";
import { registerAccountBackup } from "./commands/account-backup.ts";
import { registerAccountRestore } from "./commands/account-restore.ts";
import { registerAgent } from "./commands/agent.ts";
import { registerArchiveConvert } from "./commands/archive-convert.ts";
import { registerArchiveEdit } from "./commands/archive-edit.ts";
import { registerArchiveExtract } from "./commands/archive-extract.ts";
import { registerArchiveInfo, registerArchiveLookup } from "./commands/archive-info.ts";
import { registerArchiveMessages } from "./commands/archive-messages.ts";
import { registerArchiveVerify } from "./commands/archive-verify.ts";
import { registerClusterApply } from "./commands/cluster-apply.ts";
import { registerClusterDoctor } from "./commands/cluster-doctor.ts";
import { registerClusterPlan } from "./commands/cluster-plan.ts";
import { registerClusterStatus } from "./commands/cluster-status.ts";
import { registerClusterVerify } from "./commands/cluster-verify.ts";
import { registerClusterWatch } from "./commands/cluster-watch.ts";
import { registerCompletion } from "./commands/completion.ts";
import { registerDrillCluster } from "./commands/drill-cluster.ts";
import { registerDrillList, registerDrillRestore, registerDrillVerifyReport } from "./commands/drill-restore.ts";
import { registerForget } from "./commands/forget.ts";
import { registerLog } from "./commands/log.ts";
import { registerPrune } from "./commands/prune.ts";
import { registerReport } from "./commands/report.ts";
import { registerRepositoryBackup } from "./commands/repository-backup.ts";
import { registerRepositoryCheck } from "./commands/repository-check.ts";
import { registerCopy } from "./commands/repository-copy.ts";
import { registerRepositoryDiff } from "./commands/repository-diff.ts";
import { registerExportDirectory } from "./commands/repository-export.ts";
import { registerRepositoryFind } from "./commands/repository-find.ts";
import { registerHold, registerRelease } from "./commands/repository-hold.ts";
import { registerImport } from "./commands/repository-import.ts";
import { registerInit } from "./commands/repository-init.ts";
import { registerKey } from "./commands/repository-key.ts";
import {
  registerRepositoryCat,
  registerRepositoryExport,
  registerRepositoryList,
} from "./commands/repository-messages.ts";
import { registerRepositoryRestore } from "./commands/repository-restore.ts";
import { registerShow, registerSnapshots } from "./commands/repository-snapshots.ts";
import { registerRepositoryStats } from "./commands/repository-stats.ts";
import { registerThaw } from "./commands/repository-thaw.ts";
import { registerRepositoryVerify } from "./commands/repository-verify.ts";
import { registerSchema } from "./commands/schema.ts";
import { registerServerRaft } from "./commands/server-raft.ts";
import { registerSetup } from "./commands/setup.ts";
import { registerSite } from "./commands/site.ts";
import { registerStatus } from "./commands/status.ts";
import { registerStreamBackup } from "./commands/stream-backup.ts";
import { registerStreamCluster } from "./commands/stream-cluster.ts";
import { registerStreamInfo, registerStreamList } from "./commands/stream-list.ts";
import { registerStreamRestore } from "./commands/stream-restore.ts";
import { registerUndo } from "./commands/undo.ts";
import { registerWeb } from "./commands/web.ts";
import { addConnectionOptions } from "./options/connection-options.ts";
import { acceptOtherSpellings, addFlags } from "./options/flag-option.ts";
import { examples } from "./options/repository-options.ts";
import { helpFormat, wrapProse } from "./output/help-format.ts";
import { printText } from "./output/print-text.ts";
import { builtVersion } from "./version.ts";

type Register = (parent: Command) => void;

/** The commands at the top, by the headings of the help. */
const topCommands: Readonly<Record<string, Readonly<Record<string, Register>>>> = {
  "Incremental backups in a repository:": {
    setup: registerSetup,
    init: registerInit,
    backup: registerRepositoryBackup,
    snapshots: registerSnapshots,
    show: registerShow,
    restore: registerRepositoryRestore,
    undo: registerUndo,
    verify: registerRepositoryVerify,
    forget: registerForget,
    prune: registerPrune,
    check: registerRepositoryCheck,
    stats: registerRepositoryStats,
  },
  "Browse a repository:": {
    ls: registerRepositoryList,
    find: registerRepositoryFind,
    cat: registerRepositoryCat,
    diff: registerRepositoryDiff,
    export: registerRepositoryExport,
  },
  "Manage a repository:": {
    site: registerSite,
    key: registerKey,
    copy: registerCopy,
    import: registerImport,
    "export-dir": registerExportDirectory,
    hold: registerHold,
    release: registerRelease,
    thaw: registerThaw,
  },
  "Services and monitoring:": {
    agent: registerAgent,
    status: registerStatus,
    log: registerLog,
    report: registerReport,
    web: registerWeb,
  },
};

/** Builds the command tree. If `wanted` is one of `topCommands`, the others are left out to save time. */
export function buildProgram(wanted?: string): Command {
  const program = new Command("relight")
    .description("Disaster recovery for NATS JetStream: restore-tested backups and cluster recovery.")
    .version(builtVersion, "--version", "print the version and commit")
    .configureHelp(helpFormat)
    .configureOutput({ writeOut: (text) => process.stdout.write(wrapProse(text, process.stdout.columns ?? 80)) })
    .showSuggestionAfterError()
    .showHelpAfterError("(run with --help for usage)")
    .addHelpText(
      "after",
      "\nExamples:\n" +
        "  relight setup                            set up backups interactively\n" +
        "  relight init -r /backups/nats            create a repository\n" +
        "  relight backup -r /backups/nats          back up all streams\n" +
        "  relight stream backup ORDERS ./backup1   back up one stream to a directory\n" +
        "\nWhich command?\n" +
        "  Not sure what was lost               relight undo\n" +
        "  A stream was purged                  relight undo ORDERS\n" +
        "  A KV key was changed or deleted      relight undo KV_conf --key db.host\n" +
        "  A consumer lost its position         relight undo ORDERS --consumer ship\n" +
        "  A stream is missing                  relight restore latest ORDERS\n" +
        "  You need a copy of an old state      relight restore 2h ORDERS --as COPY\n" +
        "  A cluster lost a server or quorum    relight cluster plan\n" +
        "  All servers lost their disks         relight restore latest --if-exists merge\n" +
        "  The accounts were lost too           relight restore latest --all-accounts\n" +
        "  The backup is a nats CLI directory   relight stream restore ./backup1\n" +
        "\nConnection settings match the nats CLI: --server, --context, NATS_URL, NATS_CREDS, ~/.config/nats/context.\n" +
        "Defaults come from the configuration file that relight setup wrote, or from the file in RELIGHT_CONFIG.\n",
    );
  addConnectionOptions(addFlags(program, ["verbose", "quiet"]), { hideHelp: true });
  const [, register = registerAll] =
    Object.values(topCommands)
      .flatMap((commands) => Object.entries(commands))
      .find(([name]) => name === wanted) ?? [];
  register(program);
  acceptDefaults(program);
  for (const command of everyCommand(program)) acceptOtherSpellings(command);
  return program;
}

function registerAll(program: Command): void {
  for (const [heading, commands] of Object.entries(topCommands)) {
    program.commandsGroup(heading);
    for (const register of Object.values(commands)) register(program);
  }

  program.commandsGroup("Backup directories (nats CLI format):");
  const stream = program
    .command("stream")
    .aliases(["str", "st", "ms", "s"])
    .description("back up, restore and inspect individual streams");
  registerStreamBackup(stream);
  registerStreamRestore(stream);
  registerStreamList(stream);
  registerStreamInfo(stream);
  registerStreamCluster(stream);
  const account = program.command("account").alias("a").description("back up and restore all streams in an account");
  registerAccountBackup(account);
  registerAccountRestore(account);
  const archive = program.command("archive").description("inspect, convert and edit backups offline");
  registerArchiveInfo(archive);
  registerArchiveVerify(archive);
  registerArchiveMessages(archive);
  registerArchiveConvert(archive);
  registerArchiveEdit(archive);
  registerArchiveLookup(archive);
  registerArchiveExtract(archive);

  program.commandsGroup("Clusters:");
  const cluster = program.command("cluster").description("diagnose and recover a cluster");
  registerClusterStatus(cluster);
  registerClusterDoctor(cluster);
  registerClusterVerify(cluster);
  registerClusterPlan(cluster);
  registerClusterApply(cluster);
  registerClusterWatch(cluster);
  const server = program.command("server").aliases(["srv", "sys", "system"]).description("manage cluster membership");
  registerServerRaft(server);
  const drill = program.command("drill").description("test a recovery on temporary servers");
  registerDrillCluster(drill);
  registerDrillRestore(drill);
  registerDrillList(drill);
  registerDrillVerifyReport(drill);

  program.commandsGroup("Other:").helpCommand("help [command]", "show help for a command");
  registerCompletion(program);
  registerSchema(program);
  program
    .command("version")
    .description("print the version and commit")
    .addHelpText("after", examples("version"))
    .action(() => printText(`${builtVersion}\n`));
}

/** Every command of the tree, the program first. */
export function everyCommand(command: Command): readonly Command[] {
  return [command, ...command.commands.flatMap(everyCommand)];
}

/** Accepts --progress beside --no-progress, and so on, as the `nats` CLI does. */
function acceptDefaults(program: Command): void {
  for (const command of everyCommand(program)) {
    const names = command.options.map(({ long }) => long);
    for (const { long, negate } of [...command.options]) {
      const positive = long?.replace(/^--no-/, "--") ?? "";
      if (negate && !names.includes(positive)) command.addOption(new Option(positive).default(true).hideHelp());
    }
  }
}
