import { catalogue } from "../../errors.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { isMissingSnapshot, missingSnapshotIds } from "../../repository/reports/missing-snapshots.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { Damage, Unavailable } from "../../repository/verify/findings.ts";
import { countText, shortNameList } from "../../text/text.ts";
import { type Alarm, causedBy } from "./alarm.ts";
import type { RepositoryFacts } from "./facts.ts";
import { isDamageRepaired, knownDamage } from "./present-damage.ts";

type Told = Pick<Alarm, "id" | "kind" | "text" | "cause" | "hint">;

/** Alarms about what a verification or a failed read has found. Pure. */
export function findingAlarms(facts: RepositoryFacts): readonly Alarm[] {
  const { at, content } = facts.newest.verification ?? {};
  const damages = knownDamage(facts);
  const times = [content?.damages.length ? at : undefined, ...(facts.foundDamage ?? []).map((damage) => damage.at)];
  const [damagedSince] = times.filter((time) => time !== undefined).sort();
  const isOverwritten = ({ code }: Damage): boolean => code === "OBJECT_OVERWRITTEN";
  return [
    ...damageAlarms(
      damages.filter((one) => !isOverwritten(one) && !isMissingSnapshot(one)),
      facts.streams,
    ),
    ...missingSnapshotAlarms(missingSnapshotIds(damages)),
    ...overwriteAlarms(damages.filter(isOverwritten)),
    ...(content?.unavailable ?? []).map(unavailableAlarm),
  ].map((told) => ({
    ...told,
    since: told.kind === "damaged" ? damagedSince : at,
    account: null,
    stream: null,
    until: null,
  }));
}

const harmless = (objects: readonly string[]): string =>
  objects.every((object) => object.startsWith("reports/")) ? ", but no backup is affected" : "";

function damageAlarms(damages: readonly Damage[], last: readonly StreamEntry[]): readonly Told[] {
  const [first] = damages;
  if (!first) return [];
  const streams = [...new Set(damages.flatMap((one) => one.streams))];
  const objects = [...new Set(damages.map(({ object }) => object))];
  if (isDamageRepaired(damages, last)) {
    const hint = `Keep the affected snapshots, because their undamaged data can still be restored. To clear the alarm, run: ${shellCommand`relight verify --accept-damage`}`;
    const wrong = `older backups of ${shortNameList(streams)} are damaged, but the latest backups are intact`;
    return [{ id: "damaged", kind: "damaged", ...causedBy(wrong, { text: `${first.object}: ${first.text}`, hint }) }];
  }
  const [wrong, hint] =
    streams.length > 0
      ? [
          `the repository is damaged, and backups of ${shortNameList(streams)} may not be restorable`,
          "Run `relight backup` to re-upload any damaged messages that are still on the server. For further repair steps, run: relight verify",
        ]
      : [
          `${countText(objects.length, "object")} in the repository cannot be read${harmless(objects)}`,
          "For repair steps, run: relight verify",
        ];
  return [{ id: "damaged", kind: "damaged", ...causedBy(wrong, { text: `${first.object}: ${first.text}`, hint }) }];
}

function missingSnapshotAlarms(ids: readonly string[]): readonly Told[] {
  if (ids.length === 0) return [];
  const wrong = `${countText(ids.length, "snapshot")} ${ids.length === 1 ? "is" : "are"} missing from the repository`;
  const failure = {
    text: `${ids.at(-1)}${ids.length === 1 ? " was" : " and older ones were"} deleted outside Relight, or the repository was rolled back`,
    hint: `Put the missing files back from a copy of the repository. If that is not possible, clear the alarm with: ${shellCommand`relight verify --accept-damage`}`,
  };
  return [{ id: "missing-snapshots", kind: "damaged", ...causedBy(wrong, failure) }];
}

function overwriteAlarms([first]: readonly Damage[]): readonly Told[] {
  if (!first) return [];
  const failure = { text: `${first.object}: ${first.text}`, hint: catalogue.OBJECT_OVERWRITTEN.hint };
  return [{ id: "overwritten", kind: "damaged", ...causedBy("objects in the repository were overwritten", failure) }];
}

function unavailableAlarm({ code, objects, streams, text, hint }: Unavailable): Told {
  const backups = streams.length > 0 ? `backups of ${shortNameList(streams)}` : "some backups";
  if (code === "OBJECT_ARCHIVED") {
    const wrong = `${backups} are in archive storage and must be thawed before a restore`;
    const hint =
      "Exclude the repository from lifecycle rules that archive objects. Before a restore, run: relight thaw";
    return { id: "archived", kind: "archived", ...causedBy(wrong, { text, hint }) };
  }
  const effect = harmless(objects) || `, so ${backups} cannot be read`;
  const wrong = `the storage backend refused to return ${countText(objects.length, "object")}${effect}`;
  return { id: `unreadable ${code}`, kind: "unreadable", ...causedBy(wrong, { text, hint }) };
}
