import type { Command } from "commander";
import type { AccountSource } from "../../backup/repository/accounts-of-run.ts";
import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { hintWith } from "../../hints/hint.ts";
import { shellCommand, suggested } from "../../hints/shell-command.ts";
import { optionWords } from "../../hints/suggested-commands.ts";
import type { ChosenSites } from "../../restore/choose/choose-sites.ts";
import type { PendingRestoresOptions } from "../../restore/journal/pending/pending-restores.ts";
import { flagsOfRestores } from "../../restore/plan/choices.ts";
import { collectSooner, keepHeapSmall } from "../keep-heap-small.ts";
import type { StreamsToRestore } from "../open-account.ts";
import { addChoiceOptions, choiceWords } from "../options/choice-options.ts";
import { addConnectionOptions } from "../options/connection-options.ts";
import { flagOption } from "../options/flag-option.ts";
import { addRepositoryOptions, examples, type RepositoryFlags } from "../options/repository-options.ts";
import { restoreCommand } from "../options/restore-command.ts";
import { dryRunOption, jsonLinesOption, progressOption, yesOption } from "../options/shared-options.ts";
import { toSiteOption } from "../options/site-choice.ts";
import { addSiteOptions, usesSite } from "../options/site-options.ts";
import { streamInRepository } from "../options/values.ts";
import { whereaboutsOf } from "../options/whereabouts.ts";
import { type UndoWithVersions, undoWithVersionsRenderer } from "../output/key-versions-report.ts";
import type { UndoEvent } from "../output/undo-report.ts";
import { type CommandContext, performCommand } from "../perform-command.ts";
import { restoreSites } from "../restore-sites.ts";
import { withSession } from "../run-command.ts";

interface Flags extends RepositoryFlags {
  readonly at?: Date;
  readonly key?: readonly string[];
  readonly consumer?: string;
  readonly tail?: boolean;
  readonly append?: boolean;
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
      liftMaxAge: "remove the stream's max_age, so that old messages can come back",
      liftInactiveThreshold: "remove the inactive_threshold of durable consumers in a swap",
      safetyDir:
        "where to put the safety backup if the repository cannot take it (default with --as-of: the current directory)",
    })
      .argument("[stream]", "", (name) => streamInRepository(name, [])[0])
      .summary("bring back what a stream has lost, and keep what came since")
      .description(
        "Undoes a stream's last loss: a purge, a deletion, or a stream that was created again. It shows a plan, and asks\n" +
          "before it changes a stream that exists or may have failed to load. Without a stream, it lists the accidents\n" +
          "that it can undo.\n\n" +
          "It deletes the stream and builds it again, so that old messages keep their sequences and times. Publishers get\n" +
          "errors meanwhile, and readers wait. With --append, it publishes the lost messages at the end instead: nothing\n" +
          "is deleted or blocked, and every consumer gets them. That is the default for a work queue that was created again.\n\n" +
          "A KV bucket or an object store is never deleted or blocked: its old values are written as new revisions. Single keys\n" +
          "that were overwritten or deleted need --at. With --key alone, it lists their earlier versions and exits with code 3.\n\n" +
          "With --consumer, it puts a consumer back where it was before it was deleted or created again, or at the time of --at.\n" +
          "No message is changed. The server resets the consumer if it can, and otherwise the stream is built again.\n" +
          "If the reset fails, add --no-append to rebuild the stream instead.",
      )
      .addOption(flagOption("at", "bring back what the stream had at this time; a KV bucket goes back to it"))
      .addOption(flagOption("key"))
      .addOption(flagOption("tail").conflicts(["key", "consumer", "cancel"]))
      .addOption(
        flagOption("consumer").conflicts(["key", "liftMaxAge", "config", "storage", "replicas", "cluster", "tag"]),
      )
      .addOption(flagOption("cancel").conflicts(["at", "key", "consumer", "append", "liftMaxAge"]))
      .addOption(flagOption("streamConfig", "give the stream this configuration (JSON) in a swap"))
      .addOption(toSiteOption())
      .addOption(yesOption())
      .addOption(dryRunOption("show the plan; change nothing"))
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
      "undo KV_conf --key db.host",
      "undo KV_conf --at 2h --key 'db.*'",
    ) +
      "\nExit codes: 0 undone, or nothing to undo, 1 failed or refused, 2 not asked for lack of a terminal, 3 something\n" +
      "was left out or needs attention, or you have to choose a time with --at, 11 another process changes the stream,\n" +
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

function checkFlags(stream: string | undefined, { at, key, cancel, consumer, tail, append }: Flags): void {
  if (consumer !== undefined && append) {
    throw new RelightError("USAGE", `${Flag.consumer} cannot be used with ${Flag.append}`, {
      hint: `Leave out ${Flag.append}.`,
    });
  }
  if (stream === undefined && consumer !== undefined) {
    throw new RelightError("USAGE", `${Flag.consumer} needs the name of a stream`, {
      hint: hintWith`See which consumers have lost their positions: ${suggested`relight undo`}`,
    });
  }
  if (stream === undefined && cancel) throw new RelightError("USAGE", `${Flag.cancel} needs the name of a stream`);
  if (stream === undefined && tail) {
    throw new RelightError("USAGE", `${Flag.tail} needs the name of a stream`, {
      hint: hintWith`For all streams: ${suggested`relight restore latest --if-exists merge --tail`}`,
    });
  }
  if (stream === undefined && at) {
    throw new RelightError("USAGE", `${Flag.at} needs the name of a stream`, {
      hint: hintWith`For all streams: ${suggested`relight restore ${at.toISOString()} --if-exists merge`}`,
    });
  }
  if (stream === undefined && key) {
    throw new RelightError("USAGE", `${Flag.key} needs the name of a KV bucket or an object store`, {
      hint: "Give the name of its stream, such as KV_conf or OBJ_files.",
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
  // A repository that is opened as it was cannot take the safety backup.
  const safetyDir = flags.safetyDir ?? (flags.asOf ? process.cwd() : undefined);
  const pending = stream && safetyDir ? pendingIn(safetyDir, command, stream) : undefined;
  const restores = async (): Promise<StreamsToRestore> => {
    return { repository: (await open()).repository, snapshot: "latest", at: flags.at, streams: [stream ?? ""] };
  };
  return await withSession<UndoWithVersions>(context, { pending, restores }, async (connected) => {
    const { repository, route } = await open(connected.session);
    if (stream === undefined) return { ...(await listAccidents(context, connected.session, repository)), route };
    if (flags.cancel) return { ...(await cancelStream(connected, repository, stream, flags)), route };
    const own = safetyDir ? { ...flags, safetyDir } : flags;
    const undone = await undoStream({ ...connected, onEvent }, repository, stream, own);
    if (!flags.key || flags.at) return { ...undone, route };
    const { withKeyVersions } = await import("../undo-key-versions.ts");
    return { ...(await withKeyVersions(connected, repository, undone, flags.key, stream)), route };
  });
}

/** The notes of an undo whose safety backup is stored in `directory`. A killed one is finished by the same undo. */
function pendingIn(directory: string, command: Command, stream: string): PendingRestoresOptions {
  const flags = command.opts<Flags>();
  const { at, key, consumer, config, site: siteName, toSite } = flags;
  const { repository, connection, asOf, site = [] } = whereaboutsOf(command);
  const typed = [
    ...optionWords({ at: at?.toISOString(), key, consumer, config, asOf, site: siteName, toSite }),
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
