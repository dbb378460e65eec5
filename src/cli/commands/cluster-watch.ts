import type { Command } from "commander";
import type { ClusterSession } from "../../cluster/apply/cluster-session.ts";
import type { LedgerChoice } from "../../cluster/ledger/open-ledger.ts";
import type { WatchEvent, WatchSummary } from "../../cluster/watch/watch-request.ts";
import { ExitCode, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { watchEventJson } from "../../results/watch-event-json.ts";
import { systemClock } from "../../system/clock.ts";
import { ResourceStack } from "../../system/resource-stack.ts";
import { timeText } from "../../text/text.ts";
import { addClusterOptions, addLedgerOptions } from "../options/connection-options.ts";
import { flagOption } from "../options/flag-option.ts";
import { addRepositorySource, type BackupSourceFlags, openBackupSources } from "../options/recovery-options.ts";
import { jsonOption, progressOption } from "../options/shared-options.ts";
import { addSiteOptions } from "../options/site-options.ts";
import { printJson, printNotice, printSummary, printText } from "../output/print-text.ts";
import type { CommandContext } from "../perform-command.ts";
import { performCommand } from "../perform-command.ts";
import { connectCluster, type ProgressFlags } from "../run-command.ts";
import { tool } from "../version.ts";

interface WatchFlags extends BackupSourceFlags, ProgressFlags {
  readonly interval: number;
  readonly auto?: boolean;
  readonly allAccounts?: boolean;
  readonly goneAfter: number;
  readonly audit?: string | undefined;
  readonly ledger?: LedgerChoice;
}

export function registerClusterWatch(parent: Command): void {
  const command = parent
    .command("watch")
    .summary("monitor a cluster and optionally replace a failed server")
    .description(
      "Monitor a cluster until interrupted. On a terminal, show a live view of `relight cluster status` and " +
        "`relight cluster plan`. Otherwise, print one line per change. Relight reconnects automatically, and " +
        "records stream state in the cluster ledger so that backups can be checked against it after a server fails.\n" +
        "\nWith --auto, Relight replaces a failed server without confirmation. This requires that the watch observed " +
        "the failure, the cluster has no other problems, every replicated stream has quorum, each replica fits on " +
        "another server, and each single-replica stream on the server has a recent backup. Otherwise, Relight only " +
        "shows the proposed steps and the unmet conditions. See docs/clusters.md.",
    )
    .addOption(flagOption("interval"))
    .addOption(flagOption("auto"))
    .addOption(flagOption("goneAfter"))
    .addOption(flagOption("backups", "backup directories to restore lost streams from (rescanned during an outage)"));
  addLedgerOptions(addRepositorySource(command))
    .addOption(flagOption("audit"))
    .addOption(progressOption("print log lines instead of a live view"))
    .addOption(jsonOption("print one JSON line per change (schemas/cluster-watch.json)"))
    .addHelpText(
      "after",
      "\nExamples:\n" +
        "  relight cluster watch --system-context sys\n" +
        "  relight cluster watch --system-context sys --json |\n" +
        "    jq 'select(.light == \"red\")'\n" +
        "  relight cluster watch --system-context sys --auto --backups ./all\n" +
        "\nA server that is loading a large store at startup looks the same as a failed server. Set\n" +
        "--gone-after higher than your slowest startup time. Run only one watch with --auto per cluster,\n" +
        "on a host outside the cluster.\n" +
        "\nExit codes: 0 stopped by Ctrl-C or SIGTERM, 14 cluster unreachable at startup, 130 interrupted\n" +
        "while replacing a server.\n",
    );
  addSiteOptions(addClusterOptions(command)).action((flags: WatchFlags) => watch(command, flags));
}

/** "begun": the checks are passed, so a screen may take over the terminal. */
type ShownEvent = WatchEvent | { readonly kind: "begun" };

function watch(command: Command, flags: WatchFlags): Promise<void> {
  let output: WatchOutput | undefined;
  const begin = async (): Promise<void> => {
    output = await openOutput(flags);
  };
  return performCommand<WatchSummary, ShownEvent>(command, {
    validate: () => validate(flags),
    stopping: "stopping",
    endsWithReader: true,
    call: async (context) => {
      using _screen = { [Symbol.dispose]: () => output?.[Symbol.dispose]() };
      return await watchAsTyped(context, flags);
    },
    exitCode: exitCodeOf,
    renderer: {
      eventText: (event) => (event.kind === "begun" ? begin() : output?.take(event)),
      eventJson: (event) => {
        if (event.kind !== "begun") for (const line of watchEventJson(event)) printJson(line);
      },
      json: (summary) => {
        const { probes, seconds, recoveries } = summary;
        printSummary("cluster watch", exitCodeOf(summary), { looks: probes, seconds, recoveries: recoveries.length });
      },
    },
  });
}

const exitCodeOf = ({ cutOff }: WatchSummary): 0 | 130 => (cutOff ? ExitCode.cancelled : ExitCode.ok);

async function watchAsTyped(
  { command, signal, onEvent }: CommandContext<ShownEvent>,
  flags: WatchFlags,
): Promise<WatchSummary> {
  const { auto = false } = flags;
  const { watchCluster } = await import("../../cluster/watch/watch-cluster.ts");
  const { checkLedger, openLedger, optionalLedger } = await import("../../cluster/ledger/open-ledger.ts");
  const { tellNewLedger } = await import("../../cluster/status/probe-request.ts");
  await checkLedger(flags.ledger);
  const open = (told?: readonly string[]): Promise<ClusterSession> => connectCluster(command, signal, told);
  await using opening = new ResourceStack();
  const first = opening.use(await open());
  const sources = await openBackupSources({ signal }, flags, () => first);
  if (auto && !first.system) {
    throw new RelightError("USAGE", `${Flag.auto} requires system account credentials`, {
      hint: `Pass ${Flag.systemContext}, ${Flag.systemCreds}, ${Flag.systemNkey} or ${Flag.systemUser}.`,
    });
  }
  const choice = auto ? flags.ledger : optionalLedger(flags.ledger);
  const ledger = await openLedger(choice, first.system ?? first.account?.connection);
  if (auto && ledger.path === null) {
    throw new RelightError("USAGE", `${Flag.auto} requires a cluster, but the server is standalone`);
  }
  tellNewLedger(ledger, printNotice);
  await onEvent({ kind: "begun" });
  // From here on the watch closes the connections.
  opening.move();
  return await watchCluster(
    {
      first,
      open,
      intervalMs: flags.interval,
      goneAfterMs: flags.goneAfter,
      ...sources,
      ledger: ledger.path,
      auto,
      tool,
      audit: flags.audit,
    },
    { signal, onEvent },
  );
}

function validate({ interval, auto, ledger }: WatchFlags): void {
  if (interval < 1_000) {
    throw new RelightError("USAGE", `${Flag.interval} must be at least 1s`, {
      hint: "Use a longer interval. Each probe queries every server.",
    });
  }
  if (auto && ledger === false) {
    throw new RelightError("USAGE", `${Flag.auto} cannot be used with ${Flag.noLedger}`, {
      hint:
        `Omit ${Flag.noLedger}. Automatic recovery needs the cluster ledger to check the backups of single-replica ` +
        "streams.",
    });
  }
}

interface WatchOutput extends Disposable {
  take(event: WatchEvent): void;
}

/** A screen on a terminal, or lines with a time. */
async function openOutput(flags: WatchFlags): Promise<WatchOutput> {
  const { auto = false, progress, interval } = flags;
  // The command that a watch proposes has --backups, which takes a repository too. With --all-accounts it has -r.
  const backups = [flags.backups ?? [], (!flags.allAccounts && flags.repository) || []].flat();
  const { WatchLines } = await import("../output/watch-lines.ts");
  const lines = new WatchLines({ auto, backups });
  const { stdout } = process;
  if (progress && stdout.isTTY === true && process.env.TERM !== "dumb") {
    const { WatchScreen } = await import("../output/watch-screen.ts");
    const screen = new WatchScreen(stdout, { color: !process.env.NO_COLOR, intervalMs: interval });
    return {
      take: (event) => screen.take(event, lines.take(event), lines.view),
      [Symbol.dispose]: () => screen[Symbol.dispose](),
    };
  }
  const take = (event: WatchEvent): void => {
    // A log can go on for days, so each line has its date.
    const at = timeText(new Date(systemClock.now()).toISOString());
    for (const line of lines.take(event)) printText(`${at}  ${line}\n`);
  };
  return { take, [Symbol.dispose]: () => {} };
}
