import { countText, shortNameList } from "../../text/text.ts";
import type { Alarm, AlarmCode } from "./alarm.ts";

/** "319 streams vanished: A, B, C and 316 more". Pure, and it runs in the browser too. */
export function incidentText(alarms: readonly Pick<Alarm, "code" | "account" | "accountName" | "stream">[]): string {
  // The account $G says nothing: it is a server's only one.
  const names = alarms.map(({ account, accountName = account, stream }) =>
    `${accountName}/${stream}`.replace(/^\$G\//, ""),
  );
  const sorted = [...new Set(names)].sort();
  const areAll = (wanted: AlarmCode): boolean => alarms.every(({ code }) => code === wanted);
  const what = areAll("vanished") ? "vanished" : areAll("tail") ? "were restored without their history" : "lost data";
  return `${countText(sorted.length, "stream")} ${what}: ${shortNameList(sorted, 3)}`;
}
