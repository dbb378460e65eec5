import { catalogue } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { type Hint, hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import type { LiveStream } from "../../maintenance/verify/compare-live.ts";
import { isMissingSnapshot } from "../../repository/reports/missing-snapshots.ts";
import type { LateShard } from "../../repository/runs/late-shards.ts";
import { type Shard, shardText } from "../../repository/snapshots/shard.ts";
import { withinSite } from "../../repository/store/site-folder.ts";
import type { Damage } from "../../repository/verify/findings.ts";
import { findingsText } from "../../repository/verify/findings.ts";
import type { VerifiedRepository } from "../../repository/verify/verification-reports.ts";
import { lateShardsJson, liveStreamJson } from "../../results/repository-json.ts";
import { countText, groupDigits, shortNameList } from "../../text/text.ts";
import { fallbackHint, fallbackJson, type WithFallback } from "./fallback-report.ts";
import { printSummary, printText } from "./print-text.ts";
import type { Renderer } from "./renderer.ts";
import { suggest } from "./suggest.ts";

export interface Verification extends WithFallback {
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
  text: ({ live, fallback = [] }) => {
    if (live) printCompared(live.streams, live.isReported);
    if (fallback.length === 0) return;
    printText("The latest backups are damaged. If the server still has the messages, run a backup. Otherwise:\n");
    printText(suggest(fallbackHint(fallback)));
  },
  json: ({ verified, late, live, fallback }, exitCode) => {
    const { snapshots, packs, read, messages, damages, accepted = [], unavailable = [] } = verified;
    const content = {
      snapshots,
      packs,
      packs_read: read,
      messages,
      damages,
      accepted,
      unavailable,
      ...fallbackJson({ fallback }),
    };
    printSummary("verify", exitCode, { ...content, live: live?.streams.map(liveStreamJson), ...lateShardsJson(late) });
  },
});

function printCompared(streams: readonly LiveStream[], isReported: boolean): void {
  const same = streams.filter((one) => one.verdict === "ok" && liveLines(one) === "").length;
  printText(`Compared ${countText(streams.length, "stream")} with the latest backup: ${groupDigits(same)} unchanged\n`);
  if (!streams.some(({ verdict }) => verdict === "damaged")) return;
  if (isReported) {
    printText("The next backup will re-upload the damaged streams.\n");
    return;
  }
  printText("The next backup will not repair the damage, because this run could not record it (read-only access).\n");
  printText(suggest(hintWith`Repair the backups with: ${suggested`relight backup --compare-within 0`}\n`));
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
      one.objects.length > 1 ? `         also affects ${countText(one.objects.length - 1, "more object")}\n` : "";
    printText(`${label} ${one.text}\n${more}${userLines(one)}         ${suggest(one.hint)}\n`);
  }
  const scope = shard ? ` for shard ${shardText(shard)}` : "";
  const read = messages > 0 ? `, and read ${countText(messages, "message")}` : "";
  const checked = `Checked ${countText(snapshots, "snapshot")} and ${countText(packs, "pack")}${scope}${read}.`;
  const whole = lacksShard || lifecycle?.expiry ? "No damage found" : "No errors found";
  const nothing = accepted.length > 0 ? "No new damage found" : whole;
  const verdict =
    findingsText({ damages, unavailable }) || nothing + (lacksShard ? ", but a shard has missed its backup" : "");
  printText(`${checked} ${verdict}.\n`);
  if (damages.some(({ code }) => code === "OBJECT_OVERWRITTEN")) printText(`${catalogue.OBJECT_OVERWRITTEN.hint}\n`);
  printText(suggest(damageAdvice(damages.filter(({ code }) => code !== "OBJECT_OVERWRITTEN"))));
  if (unavailable.some(({ code }) => code === "OBJECT_ARCHIVED")) {
    printText(
      "The next backup will re-upload archived messages that are still on the server.\n" +
        "Exclude the repository from lifecycle rules that archive objects.\n",
    );
  }
}

/** The only snapshot that this advises to delete is one that cannot be read at all. Pure. */
export function damageAdvice(damages: readonly Damage[]): Hint {
  const objects = damages.filter((damage) => !isMissingSnapshot(damage)).map(({ object }) => withinSite(object));
  const lacksSnapshot = damages.some(isMissingSnapshot);
  const has = (folder: string): boolean => objects.some((object) => object.startsWith(folder));
  const unreadable = objects.flatMap((object) => /^snapshots\/(\d.*)/.exec(object)?.[1] ?? []);
  const advice: Hint[] = [];
  if (has("sites/")) {
    advice.push(
      hintWith`A site configuration record is damaged. The next backup of all accounts will\nsave the servers' current configuration.\n`,
    );
  }
  if (has("keys/")) advice.push(hintWith`Remove the damaged key with relight key remove, then add a new key.\n`);
  if (unreadable.length > 0) {
    advice.push(
      hintWith`An unreadable snapshot cannot be restored and blocks prune. Replace the file if\n`,
      hintWith`you have an exact copy. Otherwise delete the snapshot:\n`,
      ...unreadable.map((id) => hintWith`  ${suggested`relight forget ${id}`}\n`),
    );
  }
  if (lacksSnapshot) {
    advice.push(
      hintWith`A missing snapshot was deleted outside Relight, or the repository was rolled\n`,
      hintWith`back. Put the file back if you have an exact copy. Until then, prune deletes\n`,
      hintWith`nothing. A forget by Relight 1.4.0 or earlier has the same effect, so upgrade\n`,
      hintWith`every host that runs forget.\n`,
    );
  }
  if (has("packs/")) {
    advice.push(
      hintWith`The next backup will re-upload damaged messages that are still on the server.\n`,
      hintWith`Keep the affected snapshots, because their other streams can still be restored.\n`,
      hintWith`To recover the readable part of a damaged stream, restore it with ${Flag.salvage}.\n`,
    );
  }
  if (lacksSnapshot || objects.some((object) => !/^(?:keys\/|snapshots\/\d)/.test(object))) {
    advice.push(
      hintWith`To clear the alarm without deleting anything, accept the damage:\n`,
      hintWith`  ${suggested`relight verify --accept-damage`}\n`,
    );
  }
  return advice.flat();
}

function userLines({ streams, snapshots }: Pick<Damage, "streams" | "snapshots">): string {
  if (streams.length === 0) return "";
  const last = snapshots.at(-1);
  const where = snapshots.length === 1 ? `in snapshot ${last}` : `in ${snapshots.length} snapshots (latest: ${last})`;
  return `         used by ${shortNameList(streams)}\n         ${where}\n`;
}

const words: Readonly<Record<LiveStream["verdict"], string>> = {
  ok: "ok      ",
  new: "new     ",
  damaged: "DAMAGED ",
  diverged: "DIVERGED",
  unproven: "UNKNOWN ",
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
