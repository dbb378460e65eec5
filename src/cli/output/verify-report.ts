import { catalogue } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { type Hint, hintWith } from "../../hints/hint.ts";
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
        event.verified,
        shard,
        event.late.some(({ isOverdue }) => isOverdue),
      );
  },
  text: ({ live }) => live && printCompared(live.streams, live.isReported),
  json: ({ verified, late, live }, exitCode) => {
    const { snapshots, packs, read, messages, damages, accepted = [], unavailable = [] } = verified;
    const content = { snapshots, packs, packs_read: read, messages, damages, accepted, unavailable };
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
  { damages, accepted = [], unavailable = [], snapshots, packs, messages, lifecycle }: VerifiedRepository,
  shard: Shard | undefined,
  lacksShard: boolean,
): void {
  for (const damage of accepted) printText(`ACCEPTED ${damage.object}: ${damage.text}\n${userLines(damage)}`);
  for (const damage of damages) printText(`DAMAGED  ${damage.object}: ${damage.text}\n${userLines(damage)}`);
  for (const one of unavailable) {
    const label = one.code === "OBJECT_ARCHIVED" ? "ARCHIVED" : "NOT READ";
    const more =
      one.objects.length > 1 ? `         the same for ${countText(one.objects.length - 1, "more object")}\n` : "";
    printText(`${label} ${one.text}\n${more}${userLines(one)}         ${suggest(one.hint)}\n`);
  }
  const counts = `${ofShard(shard)}${countText(snapshots, "snapshot")}, ${countText(packs, "pack")}, ${countText(messages, "message")} read`;
  const whole = lacksShard || lifecycle?.expiry ? "Nothing is damaged" : "Nothing is wrong";
  const nothing = accepted.length > 0 ? "No new damage" : whole;
  const verdict = findingsText({ damages, unavailable }) || nothing + (lacksShard ? ", but a shard did not run" : "");
  printText(`${verdict} (${counts})\n`);
  if (damages.some(({ code }) => code === "OBJECT_OVERWRITTEN")) printText(`${catalogue.OBJECT_OVERWRITTEN.hint}\n`);
  printText(suggest(damageAdvice(damages.filter(({ code }) => code !== "OBJECT_OVERWRITTEN"))));
  if (unavailable.some(({ code }) => code === "OBJECT_ARCHIVED")) {
    printText(
      "The next backup stores again what the streams still have. Keep the repository out of rules that archive objects.\n",
    );
  }
}

/** The only snapshot that this advises to delete is one that cannot be read at all. Pure. */
export function damageAdvice(damages: readonly Damage[]): Hint {
  const objects = damages.map(({ object }) => withinSite(object));
  const has = (folder: string): boolean => objects.some((object) => object.startsWith(folder));
  const unreadable = objects.flatMap((object) => /^snapshots\/(\d.*)/.exec(object)?.[1] ?? []);
  const advice: Hint[] = [];
  if (has("sites/")) {
    advice.push(
      hintWith`That is a record of the site. The next backup of all accounts stores what the\nservers still have.\n`,
    );
  }
  if (has("keys/")) advice.push(hintWith`Remove the damaged key with relight key remove, and add a new one.\n`);
  if (unreadable.length > 0) {
    advice.push(
      hintWith`A snapshot that cannot be read restores nothing, and stops prunes. Put back its\n`,
      hintWith`file if you have an exact copy. Otherwise delete it:\n`,
      ...unreadable.map((id) => hintWith`  ${suggested`relight forget ${id}`}\n`),
    );
  }
  if (has("packs/")) {
    advice.push(
      hintWith`The next backup stores the damaged messages again, if the streams still have\n`,
      hintWith`them. Keep the snapshots: their other streams restore as before, and a restore\n`,
      hintWith`with ${Flag.salvage} gets what is left of a damaged stream.\n`,
    );
  }
  if (objects.some((object) => !/^(?:keys\/|snapshots\/\d)/.test(object))) {
    advice.push(
      hintWith`To end the alarm, accept the damage. That deletes nothing:\n`,
      hintWith`  ${suggested`relight verify --accept-damage`}\n`,
    );
  }
  return advice.flat();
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
