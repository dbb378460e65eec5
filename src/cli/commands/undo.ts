import type { Command } from "commander";
import type { AccountSource } from "../../backup/repository/accounts-of-run.ts";
import { ExitCode, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { hintWith } from "../../hints/hint.ts";
import { shellCommand, suggested } from "../../hints/shell-command.ts";
import { optionWords } from "../../hints/suggested-commands.ts";
import type { UsableBackup } from "../../maintenance/verify/intact-backups.ts";
import type { Repository } from "../../repository/repository.ts";
import { keyOfRevision } from "../../restore/choose/choose-revision.ts";
import type { ChosenSites } from "../../restore/choose/choose-sites.ts";
import type { PendingRestoresOptions } from "../../restore/journal/pending/pending-restores.ts";
import { flagsOfRestores } from "../../restore/plan/choices.ts";
import { collectSooner, keepHeapSmall } from "../keep-heap-small.ts";
import type { StreamsToRestore } from "../open-account.ts";
import { addChoiceOptions, choiceWords } from "../options/choice-options.ts";
import { addConnectionOptions } from "../options/connection-options.ts";
import { flagOption } from "../options/flag-option.ts";
import { whereaboutsOf } from "../options/hint-args.ts";
import { addRepositoryOptions, examples, type RepositoryFlags } from "../options/repository-options.ts";
import { restoreCommand } from "../options/restore-command.ts";
import { withSafetyDirCommand } from "../options/safety-location.ts";
import { dryRunOption, jsonLinesOption, progressOption, yesOption } from "../options/shared-options.ts";
import { toSiteOption } from "../options/site-choice.ts";
import { addSiteOptions, usesSite } from "../options/site-options.ts";
import { streamInRepository } from "../options/values.ts";
import { type UndoWithVersions, undoWithVersionsRenderer } from "../output/key-versions-report.ts";
import { otherRestores } from "../output/other-restores.ts";
import type { UndoEvent, UndoneStream } from "../output/undo-report.ts";
import { type CommandContext, performCommand } from "../perform-command.ts";
import { restoreSites } from "../restore-sites.ts";
import { type SessionContext, withSession } from "../run-command.ts";
import { damagedStreams, repeatedFlags, withFallback } from "../with-fallback.ts";

interface Flags extends RepositoryFlags {
  readonly at?: Date;
  readonly key?: readonly string[];
  readonly revision?: string;
  readonly consumer?: string;
  readonly missed?: boolean;
  readonly tail?: boolean;
  readonly append?: boolean;
  readonly liftMaxAge?: boolean;
  readonly config?: string;
  readonly cancel?: boolean;
  readonly safetyDir?: string;
  readonly yes?: boolean;
  readonly dryRun?: boolean;
  readonly progress: boolean;
  readonly json?: boolean;
}

export function registerUndo(parent: Command): void {
  const command = addRepositoryOptions(
    addChoiceOptions(parent.command("undo"), flagsOfRestores, {
      liftMaxAge: "remove the stream's max_age, so that expired messages can be restored",
      liftInactiveThreshold: "remove the inactive_threshold from durable consumers when the stream is rebuilt",
    })
      .argument("[stream]", "", (name) => streamInRepository(name, [])[0])
      .summary("restore a stream's lost messages and keep newer messages")
      .description(
        "Recovers from a stream's most recent data loss: a purge, a deleted stream or a recreated stream. Shows a plan, and asks for\n" +
          "confirmation before changing a stream that exists or may have failed to load. Without a stream name, lists the\n" +
          "data losses that can be undone.\n\n" +
          "By default, the stream is deleted and rebuilt (a swap), so restored messages keep their sequence numbers and timestamps.\n" +
          "During the swap, publishes are rejected and consumers wait. With --append, the lost messages are published to the end\n" +
          "of the stream instead, with no downtime, and every consumer receives them. Append is the default for a recreated work queue.\n\n" +
          "KV buckets and object stores stay online: old values are written as new revisions. To revert individual keys that were\n" +
          "overwritten or deleted, use --at or --revision. With only --key, the command lists revisions and exits with code 3.\n\n" +
          "With --consumer, a consumer is restored to its position before it was deleted or recreated, or to its position at --at.\n" +
          "Messages are not changed. The consumer is reset on the server if possible; otherwise the stream is rebuilt.\n" +
          "If the reset fails, add --no-append to rebuild the stream instead.\n\n" +
          "With --consumer and --missed, the messages that a limit removed before the consumer received them are appended instead.\n" +
          "Add --at to restore all removed messages after the consumer's position at that time.",
      )
      .addOption(flagOption("at", "restore the messages that existed at this time, or revert a KV bucket to this time"))
      .addOption(flagOption("key"))
      .addOption(flagOption("revision").conflicts(["at"]))
      .addOption(flagOption("tail").conflicts(["key", "consumer", "cancel"]))
      .addOption(flagOption("consumer").conflicts(["key", "config", "storage", "replicas", "cluster", "tag"]))
      .addOption(flagOption("missed"))
      .addOption(flagOption("cancel").conflicts(["at", "key", "consumer", "append", "liftMaxAge"]))
      .addOption(flagOption("streamConfig", "stream configuration (JSON) to apply when the stream is rebuilt"))
      .addOption(toSiteOption())
      .addOption(yesOption())
      .addOption(dryRunOption("show the plan without making changes"))
      .addOption(progressOption())
      .addOption(jsonLinesOption()),
  ).addHelpText(
    "after",
    examples(
      "undo -r /backups/nats",
      "undo ORDERS",
      "undo ORDERS --append",
      "undo ORDERS --at 2026-12-18T03:10:00Z --dry-run",
      "undo ORDERS --consumer ship",
      "undo ORDERS --consumer ship --missed",
      "undo KV_conf --key db.host",
      "undo KV_conf --key db.host --revision 7",
      "undo KV_conf --at 2h --key 'db.*'",
    ) +
      otherRestores("undo") +
      "\nExit codes: 0 success or nothing to undo, 1 failed or rejected, 2 confirmation required (no terminal),\n" +
      "3 incomplete or action required (such as passing --at), 11 stream locked by another process,\n" +
      "130 cancelled.\n",
  );
  addSiteOptions(addConnectionOptions(command), "undo").action((stream: string | undefined, flags: Flags) =>
    performCommand(command, {
      validate: () => checkFlags(stream, flags),
      call: (context) => undo(context, stream, flags),
      exitCode: ({ exitCode }) => exitCode,
      renderer: undoWithVersionsRenderer,
    }),
  );
}

function checkFlags(stream: string | undefined, flags: Flags): void {
  const { at, key, cancel, consumer, missed, tail, append, liftMaxAge } = flags;
  if (flags.revision !== undefined) keyOfRevision(key ?? []);
  if (missed && consumer === undefined) {
    throw new RelightError("USAGE", `${Flag.missed} requires ${Flag.consumer}`, {
      hint: hintWith`List the consumers that missed messages: ${suggested`relight undo`}`,
    });
  }
  if (consumer !== undefined && !missed && (append || liftMaxAge)) {
    const flag = append ? Flag.append : Flag.liftMaxAge;
    throw new RelightError("USAGE", `${Flag.consumer} cannot be used with ${flag}`, { hint: `Omit ${flag}.` });
  }
  if (stream === undefined && consumer !== undefined) {
    throw new RelightError("USAGE", `${Flag.consumer} requires a stream name`, {
      hint: hintWith`List the consumers that lost their position: ${suggested`relight undo`}`,
    });
  }
  if (stream === undefined && cancel) throw new RelightError("USAGE", `${Flag.cancel} requires a stream name`);
  if (stream === undefined && tail) {
    throw new RelightError("USAGE", `${Flag.tail} requires a stream name`, {
      hint: hintWith`To restore all streams: ${suggested`relight restore latest --if-exists merge --tail`}`,
    });
  }
  if (stream === undefined && at) {
    throw new RelightError("USAGE", `${Flag.at} requires a stream name`, {
      hint: hintWith`To restore all streams: ${suggested`relight restore ${at.toISOString()} --if-exists merge`}`,
    });
  }
  if (stream === undefined && key) {
    throw new RelightError("USAGE", `${Flag.key} requires a KV bucket or object store`, {
      hint: "Specify the bucket's stream name, such as KV_conf or OBJ_files.",
    });
  }
}

async function undo(
  context: CommandContext<UndoEvent>,
  stream: string | undefined,
  flags: Flags,
): Promise<UndoWithVersions> {
  keepHeapSmall();
  collectSooner();
  const { command, signal, use, onEvent } = context;
  // A list of accidents changes nothing.
  const sites = await restoreSites(context, { ...flags, dryRun: flags.dryRun || stream === undefined });
  const { cancelStream, listAccidents, undoStream } = await import("../run-undo.ts");
  const open = async (servers?: AccountSource): Promise<ChosenSites> => {
    const { acrossSites, isGuarded } = await import("../../restore/choose/choose-sites.ts");
    const chosen = await sites(servers);
    if (isGuarded(chosen.route)) throw acrossSites(chosen.route, "an undo");
    return chosen;
  };
  if (stream === undefined && usesSite(command)) {
    const site = use(await (await import("../open-site.ts")).openSite(command, signal));
    const { repository, route } = await open(site);
    return { ...(await listAccidents(context, site, repository)), route };
  }
  // With --as-of the journal is on this host. Releases before 2.0.0 also left notes in the current directory.
  const notesDir = flags.safetyDir ?? (flags.asOf ? process.cwd() : undefined);
  const pending = stream && notesDir ? pendingIn(notesDir, command, stream) : undefined;
  const restores = async (): Promise<StreamsToRestore> => {
    return { repository: (await open()).repository, snapshot: "latest", at: flags.at, streams: [stream ?? ""] };
  };
  return await withSession<UndoWithVersions>(context, { pending, restores }, async (connected) => {
    const { repository, route } = await open(connected.session);
    if (stream === undefined) return { ...(await listAccidents(context, connected.session, repository)), route };
    if (flags.cancel) return { ...(await cancelStream(connected, repository, stream, flags)), route };
    const { SegmentSpool } = await import("../../source/segment-spool.ts");
    await using _spool = flags.key && new SegmentSpool(repository);
    const run = () => undoStream({ ...connected, onEvent }, repository, stream, flags);
    // The search for a revision has already tried every backup.
    const running = flags.revision ? run() : withFallback(await undoAttempt(connected, repository, stream, flags), run);
    const undone = await running.catch((error) => Promise.reject(withSafetyDirCommand(error, command)));
    const exitCode = undone.exitCode || (undone.missingSnapshots?.length ? ExitCode.incomplete : ExitCode.ok);
    if (!flags.key || flags.at || flags.revision) return { ...undone, exitCode, route };
    const { withKeyVersions } = await import("../undo-key-versions.ts");
    return { ...(await withKeyVersions(connected, repository, { ...undone, exitCode }, flags.key, stream)), route };
  });
}

/** A merge cannot revert keys or move a consumer, so such an undo is repeated with the time of the intact backup. */
async function undoAttempt({ session, signal }: SessionContext, repository: Repository, stream: string, flags: Flags) {
  const { accountName } = await import("../../jetstream/accounts/account-name.ts");
  const { at, key, consumer } = flags;
  const account = await accountName(session.api);
  const undoAt = ({ entry }: UsableBackup) =>
    suggested`relight undo ${stream} --at ${entry.takenAt} ${{ typed: repeatedFlags() }}`;
  return {
    repository,
    signal,
    request: { purpose: "undo", snapshot: "latest", at, streams: [stream], account } as const,
    damagedIn: ({ results }: UndoneStream) => damagedStreams(results),
    command: at || key || consumer !== undefined ? undoAt : undefined,
    // The undo of a consumer reads the stream's last record, whatever the time.
    firstCommand: consumer === undefined ? undefined : suggested`relight backup ${stream}`,
  };
}

/** The notes of an undo whose safety backup is stored in `directory`. A killed one is finished by the same undo. */
function pendingIn(directory: string, command: Command, stream: string): PendingRestoresOptions {
  const flags = command.opts<Flags>();
  const { at, key, revision, consumer, config, site: siteName, toSite } = flags;
  const { repository, connection, asOf, site = [] } = whereaboutsOf(command);
  const typed = [
    ...optionWords({ at: at?.toISOString(), key, revision, consumer, config, asOf, site: siteName, toSite }),
    ...(flags.missed ? [Flag.missed] : []),
    ...choiceWords(flags, flagsOfRestores),
    ...repository,
    ...connection,
    ...site,
  ];
  const restore = restoreCommand(command);
  return {
    safetyDirectory: directory,
    command: (from, ifExists, anew) =>
      anew ? shellCommand`relight undo ${stream} ${{ typed }}` : restore(from, ifExists, anew),
  };
}
