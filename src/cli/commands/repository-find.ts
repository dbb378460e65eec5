import { type Command, InvalidArgumentError } from "commander";
import { ExitCode } from "../../errors.ts";
import { isStreamName } from "../../formats/directory/backup-json.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import type { FoundMessage } from "../../maintenance/inspect/find-everywhere.ts";
import { timeIn } from "../../repository/snapshots/times.ts";
import { type ContextJson, streamContextJson } from "../../results/message-json.ts";
import { MessageJsonLines } from "../../results/message-json-lines.ts";
import { countText } from "../../text/text.ts";
import { beginsWithDate } from "../../time/moment.ts";
import { addSelectOptions, refuseEmptyRange, selectionFromFlags } from "../options/edit-options.ts";
import { flagOption } from "../options/flag-option.ts";
import { openRepositoryFromFlags } from "../options/open-sites.ts";
import { addRepositoryOptions, examples } from "../options/repository-options.ts";
import { jsonOption, progressOption } from "../options/shared-options.ts";
import { streamInRepository } from "../options/values.ts";
import { messageDetails } from "../output/message-lines.ts";
import { printMessagesJson, printNothingFound } from "../output/print-content.ts";
import { printMessage, terminalWidth, writeEach } from "../output/print-text.ts";
import type { Renderer } from "../output/renderer.ts";
import { shownNames } from "../output/shown-names.ts";
import type { CommandContext } from "../perform-command.ts";
import { performCommand } from "../perform-command.ts";
import { printStreams, type RepositoryMessageFlags } from "./repository-messages.ts";

interface Flags extends RepositoryMessageFlags {
  readonly snapshot?: string;
  readonly progress: boolean;
}

export function registerRepositoryFind(parent: Command): void {
  const command = parent
    .command("find")
    .argument("[streams...]", "", streamToSearch)
    .summary("search snapshots for messages")
    .description(
      "Shows the messages that match all filters, and the snapshots that contain them. By default it searches all\n" +
        "streams in all snapshots. Use --snapshot or --at to search a single point in time.",
    )
    .addOption(flagOption("snapshot"))
    .addOption(flagOption("at", "search only the messages that existed at this time"))
    .addOption(flagOption("limit"))
    .addOption(progressOption())
    .addOption(jsonOption("print JSON lines"));
  addRepositoryOptions(addSelectOptions(command)).addHelpText(
    "after",
    examples(
      "find ORDERS --header Nats-Msg-Id:4711 -r /backups/nats",
      "find KV_users --subject '$KV.users.alice'",
      "find --payload-match refund --after 24h --snapshot latest",
    ),
  );
  command.action((streams: readonly string[], flags: Flags) => {
    if (flags.snapshot !== undefined || flags.at !== undefined) {
      return printStreams(command, { snapshot: flags.snapshot ?? "latest", streams }, flags, { line: messageDetails });
    }
    return performCommand(command, {
      cachesDataKeys: true,
      endsWithReader: true,
      validate: () => refuseEmptyRange(selectionFromFlags(flags) ?? {}),
      call: (context) => search(context, streams, flags),
      exitCode: ({ isDamaged }) => (isDamaged ? ExitCode.damaged : ExitCode.ok),
      renderer: foundRenderer(),
    });
  });
}

interface Searched {
  readonly count: number;
  readonly isDamaged: boolean;
}

async function search(
  { signal, onEvent, showProgress }: CommandContext<readonly FoundMessage[]>,
  streams: readonly string[],
  flags: Flags,
): Promise<Searched> {
  const { findEverywhere } = await import("../../maintenance/inspect/find-everywhere.ts");
  const repository = await openRepositoryFromFlags(flags);
  const progress = showProgress();
  const searched = { count: 0, isDamaged: false };
  const batches = findEverywhere(repository, {
    streams,
    select: selectionFromFlags(flags),
    signal,
    onRead: (label, done, total) => progress.update({ label, phase: "reading", done, total }),
    onDamaged: (id) => {
      searched.isDamaged = true;
      printMessage(`${id.includes("/") ? id : `snapshot ${id}`} is damaged and was skipped\n`);
    },
  });
  for await (const batch of batches) {
    const matches = flags.limit ? batch.slice(0, flags.limit - searched.count) : batch;
    await onEvent(matches);
    searched.count += matches.length;
    if (searched.count === flags.limit) break;
  }
  return searched;
}

function foundRenderer(): Renderer<Searched, readonly FoundMessage[]> {
  const lines = new MessageJsonLines();
  const spanText = oncePerRun(snapshotsLine);
  const fields = oncePerRun(
    ({ stream, snapshots }): ContextJson => ({ ...streamContextJson(stream, shownNames()), snapshots }),
  );
  let lastStream = "";
  const matchText = (match: FoundMessage): string => {
    const heading = match.stream === lastStream ? "" : `${lastStream && "\n"}${shownNames().inText(match.stream)}\n`;
    lastStream = match.stream;
    return heading + messageDetails(match.message) + spanText(match);
  };
  return {
    eventText: (matches) => writeEach(matches.values().map(matchText), terminalWidth()),
    eventJson: (matches) =>
      printMessagesJson(
        lines,
        matches.map(({ message }) => message),
        (index) => fields(matches[index] as FoundMessage),
      ),
    text: ({ count }) => {
      if (count === 0) printNothingFound();
    },
  };
}

/** Consecutive matches are usually in the same stream and snapshots, so they can share what describes those. */
function oncePerRun<Value>(describe: (match: FoundMessage) => Value): (match: FoundMessage) => Value {
  let cached: { readonly match: FoundMessage; readonly value: Value } | undefined;
  return (match) => {
    if (!cached || !hasSameOrigin(cached.match, match)) cached = { match, value: describe(match) };
    return cached.value;
  };
}

const hasSameOrigin = (a: FoundMessage, b: FoundMessage): boolean =>
  a.stream === b.stream &&
  a.snapshots.count === b.snapshots.count &&
  a.snapshots.first === b.snapshots.first &&
  a.snapshots.last === b.snapshots.last;

function snapshotsLine({ snapshots: { count, first, last } }: FoundMessage): string {
  if (count === 0) return "            found in the continuous backup, but not in any snapshot\n";
  // This prefix of the id is enough to identify a snapshot.
  const [from, to] = [first, last].map((id) => id.replace(/\..*/, ""));
  return `            in ${countText(count, "snapshot")}: ${from}${count > 1 ? ` to ${to}` : ""}\n`;
}

/** In restic the snapshot is a flag too, but other commands here take it as their first argument. */
function streamToSearch(name: string, previous: readonly string[] | undefined): readonly string[] {
  // A stream may be named "today" or "2h".
  const isTime = timeIn(name) && (beginsWithDate(name) || !isStreamName(name));
  if (name === "latest" || /^\d{8}T\d{6}/.test(name) || isTime) {
    throw new InvalidArgumentError(`"${name}" is a snapshot, not a stream. Use ${shellCommand`--snapshot ${name}`}.`);
  }
  return streamInRepository(name, previous);
}
