import type { WithCure } from "../../hints/released-field.ts";
import { fromCure, withCure } from "../../hints/released-field.ts";
import type { Whereabouts } from "../../hints/suggested-commands.ts";
import type { RaisedAlarm } from "./alarm.ts";
import { withCodeFromId } from "./released-alarms.ts";

/** The report of all open alarms. */
export interface AlarmsReport<One = RaisedAlarm> {
  readonly lasting: readonly One[];
  readonly ended: readonly One[];
  /** The flags that lead to the accounts of those alarms. They hold no secret. */
  readonly servers?: readonly (Pick<Whereabouts, "connection" | "site"> & Pick<RaisedAlarm, "account">)[] | undefined;
  /** `agent` is the same for all sites that the agent may serve. Receivers know the alarms by `installation`. */
  readonly sentBy?: { readonly agent: string; readonly installation: string } | undefined;
  /** See `UnsentAlarms`. */
  readonly unsent?:
    | Readonly<Record<string, readonly { readonly began: readonly One[]; readonly ended: readonly One[] }[]>>
    | undefined;
}

/** That report as a repository holds it. */
export type StoredAlarms = AlarmsReport<WithCure<RaisedAlarm>>;

export const storedAlarms = (report: AlarmsReport): StoredAlarms => mapAlarms(report, (alarm) => withCure(alarm));

export const readStoredAlarms = (stored: StoredAlarms): AlarmsReport =>
  mapAlarms(stored, (alarm) => withCodeFromId(fromCure(alarm)));

function mapAlarms<From, To>(
  { lasting = [], ended = [], unsent, ...rest }: AlarmsReport<From>,
  map: (alarm: From) => To,
): AlarmsReport<To> {
  const messages = Object.entries(unsent ?? {}).map(([receiver, news]) => {
    return [receiver, news.map((one) => ({ began: one.began.map(map), ended: one.ended.map(map) }))] as const;
  });
  return {
    ...rest,
    lasting: lasting.map(map),
    ended: ended.map(map),
    ...(unsent && { unsent: Object.fromEntries(messages) }),
  };
}
