import type { Command } from "commander";
import { catalogue, ExitCode, RelightError } from "../../errors.ts";
import type { LiveStream } from "../../maintenance/verify/compare-live.ts";
import type { Repository } from "../../repository/repository.ts";
import { lateShards } from "../../repository/runs/late-shards.ts";
import { overlaps } from "../../repository/snapshots/shard-cover.ts";
import { type Damage, findingsText } from "../../repository/verify/findings.ts";
import type { VerifiedRepository } from "../../repository/verify/verify-repository.ts";
import { lateShardsJson, liveStreamJson } from "../../results/repository-json.ts";
import { countText, groupDigits, shortNameList } from "../../text/text.ts";
import { addConnectionOptions } from "../options/connection-options.ts";
import { addRepositoryOptions, examples, openRepository, type RepositoryFlags } from "../options/repository-options.ts";
import { type ShardFlags, shardOption } from "../options/shard-option.ts";
import { addSiteOptions, checkSiteFlags, usesSite } from "../options/site-options.ts";
import { streamNames } from "../options/values.ts";
import { ofShard, printLateShards } from "../output/late-shards.ts";
import { printSummary, printText } from "../output/print-text.ts";
import { shownNames } from "../output/shown-names.ts";
import { suggest } from "../output/suggest.ts";
import { type ProgressFlags, runCommand, showProgress } from "../run-command.ts";

interface Flags extends RepositoryFlags, ProgressFlags, ShardFlags {
  readonly readData?: boolean;
  readonly subset?: number;
  readonly againstLive?: boolean;
  readonly exclude?: readonly string[];
}

export function registerRepositoryVerify(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("verify")
      .summary("check a repository for missing or damaged data")
      .description(
        "Checks the snapshots and that no pack is missing, truncated or archived. With --read-data it also reads every message. With --against-live it\n" +
          "also compares the last backups with the running streams, and the next backup repairs what differs.",
      ),
  )
    .option("--read-data", "read all messages, and compare them with what was stored")
    .option("--subset <percent>", "like --read-data, for a random share of the data, e.g. 5%", parsePercent)
    .option(
      "--against-live",
      "compare the last backups with the running streams; add --read-data to compare all messages",
    )
    .option("--exclude <stream>", "with --against-live: leave out this stream; may be repeated", streamNames)
    .addOption(shardOption("verify"))
    .option("--no-progress", "log lines instead of a progress bar")
    .option("--json", "one JSON document on stdout")
    .addHelpText(
      "after",
      `${examples(
        "verify -r /backups/nats --read-data",
        "verify -r /backups/nats --subset 5%",
        "verify -r /backups/nats --against-live --context prod",
      )}\nExit codes: 0 nothing is wrong, 13 something is damaged or missing, 16 a stream has another history than its backup,\n3 a stream could not be compared or has no backup, or a shard did not run, 12 wrong password, 10 no repository,\n14 the server is unreachable, or the store has archived objects or refuses to give them out.\n`,
    );
  addSiteOptions(addConnectionOptions(command)).action(async (flags: Flags) => {
    await runCommand(command, { validate: () => validate(command, flags) }, async ({ signal }) => {
      const { verifyAndReport } = await import("../../repository/verify/verify-repository.ts");
      const share = flags.readData ? 1 : (flags.subset ?? 0);
      const repository = await openRepository(flags);
      using progress = showProgress(flags);
      const verified = await verifyAndReport(repository, {
        share,
        signal,
        shard: flags.shard,
        onRead: (what, done, total) =>
          progress.update({ label: what, phase: "reading", done, total, counted: what === "snapshots" }),
      });
      progress.clear();
      const late = (await lateShards(repository)).filter(({ shard }) => overlaps(shard, flags.shard));
      const isOverdue = late.some((one) => one.isOverdue);
      if (!flags.json) printVerified(verified, flags.shard, isOverdue);
      printLateShards(late);
      const live = flags.againstLive ? await compare(command, repository, { flags, share, signal }) : undefined;
      const exitCode = exitCodeOf(verified, live ?? []) || (isOverdue ? ExitCode.incomplete : ExitCode.ok);
      if (flags.json) {
        const { snapshots, packs, read, messages, damages, unavailable = [] } = verified;
        const content = { snapshots, packs, packs_read: read, messages, damages, unavailable };
        printSummary("verify", exitCode, { ...content, live: live?.map(liveStreamJson), ...lateShardsJson(late) });
      }
      return exitCode;
    });
  });
}

function validate(command: Command, { exclude, againstLive }: Flags): void {
  if (againstLive) checkSiteFlags(command, { isWhole: true });
  if (exclude && !againstLive) throw new RelightError("USAGE", "--exclude needs --against-live");
}

function printVerified(
  { damages, unavailable = [], snapshots, packs, messages }: VerifiedRepository,
  shard: Flags["shard"],
  lacksShard: boolean,
): void {
  for (const damage of damages) printText(`DAMAGED  ${damage.object}: ${damage.text}\n${userLines(damage)}`);
  for (const one of unavailable) {
    const label = one.code === "OBJECT_ARCHIVED" ? "ARCHIVED" : "NOT READ";
    const more =
      one.objects.length > 1 ? `         the same for ${countText(one.objects.length - 1, "more object")}\n` : "";
    printText(`${label} ${one.text}\n${more}${userLines(one)}         ${suggest(one.hint)}\n`);
  }
  const counts = `${ofShard(shard)}${countText(snapshots, "snapshot")}, ${countText(packs, "pack")}, ${countText(messages, "message")} read`;
  printText(
    `${findingsText({ damages, unavailable }) || (lacksShard ? "Nothing is damaged, but a shard did not run" : "Nothing is wrong")} (${counts})\n`,
  );
  if (damages.some(({ code }) => code === "OBJECT_OVERWRITTEN")) printText(`${catalogue.OBJECT_OVERWRITTEN.hint}\n`);
  if (damages.some(({ object }) => object.startsWith("sites/"))) {
    printText("That is a record of the site. The next backup of all accounts stores what the servers still have.\n");
  }
  if (damages.some(({ object }) => object.startsWith("packs/"))) {
    printText("The next backup stores the damaged messages again, if the streams still have them.\n");
  }
  if (unavailable.some(({ code }) => code === "OBJECT_ARCHIVED")) {
    printText(
      "The next backup stores again what the streams still have. Keep the repository out of rules that archive objects.\n",
    );
  }
}

function userLines({ streams, snapshots }: Pick<Damage, "streams" | "snapshots">): string {
  if (streams.length === 0) return "";
  const last = snapshots.at(-1);
  const where = snapshots.length === 1 ? `in snapshot ${last}` : `in ${snapshots.length} snapshots, up to ${last}`;
  return `         needed by ${shortNameList(streams)}\n         ${where}\n`;
}

async function compare(
  command: Command,
  repository: Repository,
  { flags, share, signal }: { readonly flags: Flags; readonly share: number; readonly signal: AbortSignal },
): Promise<readonly LiveStream[]> {
  const { openAccountSessions } = await import("../open-session.ts");
  const { compareLive } = await import("../../maintenance/verify/compare-live.ts");
  await using site = usesSite(command) ? await (await import("../open-site.ts")).openSite(command, signal) : undefined;
  await using accounts = site ? undefined : await openAccountSessions(command, signal);
  using progress = showProgress(flags, { concurrent: true });
  const [unreachable] = accounts?.unreachable ?? [];
  if (unreachable) throw unreachable.error;
  let repair = "The next backup stores the damaged streams again.";
  const streams = await compareLive(repository, site ?? accounts?.sessions ?? [], {
    onUnreported: () => {
      repair = suggest(
        "The next backup does not learn of this, because the repository is read-only here.\nRepair it with: relight backup --compare-within 0",
      );
    },
    exclude: flags.exclude,
    shard: flags.shard,
    share,
    signal,
    onMessages: (label, done, total) =>
      progress.update({ label: shownNames().inText(label), phase: "comparing", done, total, counted: true }),
    onResult: (stream) => {
      progress.finish(shownNames().inText(stream.stream));
      progress.clear();
      if (!flags.json) printText(liveLines(stream));
    },
  });
  if (!flags.json) {
    const same = streams.filter((one) => one.verdict === "ok" && liveLines(one) === "").length;
    printText(
      `${countText(streams.length, "stream")} compared with the last backup, ${groupDigits(same)} without a change\n`,
    );
    if (streams.some(({ verdict }) => verdict === "damaged")) printText(`${repair}\n`);
  }
  return streams;
}

const words: Readonly<Record<LiveStream["verdict"], string>> = {
  ok: "ok      ",
  new: "new     ",
  damaged: "DAMAGED ",
  diverged: "DIVERGED",
  unproven: "UNPROVEN",
};

/** Returns no lines if nothing changed since the backup. */
function liveLines({ stream, verdict, problems, newer, removed, config, consumers }: LiveStream): string {
  const changes = [
    ...(newer > 0
      ? [`${countText(newer, "message")} ${verdict === "ok" ? "since the backup" : "without a backup"}`]
      : []),
    ...(removed.count > 0 ? [`${countText(removed.count, "message")} only in the backup`] : []),
  ];
  const facts = [...problems, ...changes];
  const lines = [...config, ...consumers].map((line) => `            ${line}\n`);
  if (verdict === "ok" && facts.length + lines.length === 0) return "";
  return `${words[verdict]}  ${stream}${facts.length > 0 ? `: ${facts.join("; ")}` : ""}\n${lines.join("")}`;
}

function exitCodeOf({ damages, unavailable = [] }: VerifiedRepository, live: readonly LiveStream[]): ExitCode {
  const has = (verdict: LiveStream["verdict"]): boolean => live.some((one) => one.verdict === verdict);
  if (damages.length > 0 || has("damaged")) return ExitCode.damaged;
  if (has("diverged")) return ExitCode.diverged;
  if (unavailable.length > 0) return ExitCode.unreachable;
  return has("unproven") ? ExitCode.incomplete : ExitCode.ok;
}

function parsePercent(text: string): number {
  const percent = /^\d+(?:\.\d+)?%?$/.test(text) ? Number.parseFloat(text) : Number.NaN;
  if (percent > 0 && percent <= 100) return percent / 100;
  throw new RelightError("USAGE", `--subset "${text}" is not a percentage such as 5%`);
}
