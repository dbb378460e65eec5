import { catalogue } from "../../errors.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import type { LiveStream } from "../../maintenance/verify/compare-live.ts";
import type { LateShard } from "../../repository/runs/late-shards.ts";
import type { Shard } from "../../repository/snapshots/shard.ts";
import { withinSite } from "../../repository/store/site-folder.ts";
import type { Damage } from "../../repository/verify/findings.ts";
import { findingsText } from "../../repository/verify/findings.ts";
import type { VerifiedRepository } from "../../repository/verify/verification-reports.ts";
import { lateShardsJson, liveStreamJson } from "../../results/repository-json.ts";
import { countText, groupDigits, shortNameList } from "../../text/text.ts";
import { ofShard } from "./late-shards.ts";
import { printSummary, printText } from "./print-text.ts";
import type { Renderer } from "./renderer.ts";
import { suggest } from "./suggest.ts";

export interface Verification {
  readonly verified: VerifiedRepository;
  readonly late: readonly LateShard[];
  /** The ids of the held snapshots, if something is damaged. */
  readonly held: ReadonlySet<string>;
  /** With `--against-live`. `isReported`: the repository has taken the findings, so that the next backup sees them. */
  readonly live: { readonly streams: readonly LiveStream[]; readonly isReported: boolean } | undefined;
}

export type VerifyEvent =
  | ({ readonly kind: "verified" } & Omit<Verification, "live">)
  | { readonly kind: "compared"; readonly stream: LiveStream };

export const verifyRenderer = (shard: Shard | undefined): Renderer<Verification, VerifyEvent> => ({
  eventText: (event) => {
    if (event.kind === "compared") printText(liveLines(event.stream));
    else
      printVerified(
        event,
        shard,
        event.late.some(({ isOverdue }) => isOverdue),
      );
  },
  text: ({ live }) => live && printCompared(live.streams, live.isReported),
  json: ({ verified: { snapshots, packs, read, messages, damages, unavailable = [] }, late, live }, exitCode) => {
    const content = { snapshots, packs, packs_read: read, messages, damages, unavailable };
    printSummary("verify", exitCode, { ...content, live: live?.streams.map(liveStreamJson), ...lateShardsJson(late) });
  },
});

function printCompared(streams: readonly LiveStream[], isReported: boolean): void {
  const same = streams.filter((one) => one.verdict === "ok" && liveLines(one) === "").length;
  printText(
    `${countText(streams.length, "stream")} compared with the last backup, ${groupDigits(same)} without a change\n`,
  );
  if (!streams.some(({ verdict }) => verdict === "damaged")) return;
  if (isReported) {
    printText("The next backup stores the damaged streams again.\n");
    return;
  }
  printText("The next backup does not learn of this, because the repository is read-only here.\n");
  printText(suggest(hintWith`Repair it with: ${suggested`relight backup --compare-within 0`}\n`));
}

function printVerified(
  {
    verified: { damages, unavailable = [], snapshots, packs, messages },
    held,
  }: Pick<Verification, "verified" | "held">,
  shard: Shard | undefined,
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
  if (damages.some(({ object }) => withinSite(object).startsWith("sites/"))) {
    printText("That is a record of the site. The next backup of all accounts stores what the servers still have.\n");
  }
  if (damages.some(({ object }) => withinSite(object).startsWith("packs/"))) {
    printText("The next backup stores the damaged messages again, if the streams still have them.\n");
    printForgetting(damages, held);
  }
  if (unavailable.some(({ code }) => code === "OBJECT_ARCHIVED")) {
    printText(
      "The next backup stores again what the streams still have. Keep the repository out of rules that archive objects.\n",
    );
  }
}

/** A command line has room for this many. */
const mostForgotten = 200;

function printForgetting(damages: readonly Damage[], held: ReadonlySet<string>): void {
  const ids = [...new Set(damages.flatMap(({ snapshots }) => snapshots))].sort();
  if (ids.length === 0) return;
  for (const id of ids.filter((one) => held.has(one)))
    printText(
      suggest(
        hintWith`A damaged snapshot is held. If you can do without it, end the hold:\n  ${suggested`relight release ${id}`}\n`,
      ),
    );
  const forget = suggested`relight forget ${ids.slice(0, mostForgotten)}`;
  const which = ids.length > mostForgotten ? `the first ${mostForgotten} of the` : "just the";
  printText(
    suggest(
      hintWith`After that backup, this deletes ${which} ${countText(ids.length, "damaged snapshot")}, with the state of all streams in them:\n  ${forget}\n`,
    ),
  );
  printText(
    "If a stream's new backups still need the pack, it is of a backup from before a loss or a restore: release that stream.\n",
  );
}

function userLines({ streams, snapshots }: Pick<Damage, "streams" | "snapshots">): string {
  if (streams.length === 0) return "";
  const last = snapshots.at(-1);
  const where = snapshots.length === 1 ? `in snapshot ${last}` : `in ${snapshots.length} snapshots, up to ${last}`;
  return `         needed by ${shortNameList(streams)}\n         ${where}\n`;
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
