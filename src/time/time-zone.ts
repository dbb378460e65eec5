import { dayMs, hourMs } from "./duration.ts";

/** How far the clocks of a zone are ahead of UTC at an instant. Both are in ms. */
export type Zone = (instant: number) => number;

/** The zone of this host or browser. */
export const localZone: Zone = (instant) => Math.round(-new Date(instant).getTimezoneOffset() * 60_000);

/** Hours ahead of UTC. Intl knows more abbreviations, but takes BST for Bangladesh. */
const abbreviations: Readonly<Record<string, number>> = {
  Z: 0,
  UT: 0,
  UTC: 0,
  GMT: 0,
  CET: 1,
  CEST: 2,
  EET: 2,
  EEST: 3,
  EST: -5,
  EDT: -4,
  CST: -6,
  CDT: -5,
  MST: -7,
  MDT: -6,
  PST: -8,
  PDT: -7,
};

/** The zone of "Z", "UTC", "CET", "+01:00", "UTC+1" or "Europe/Berlin". Undefined for other text. */
export function zoneNamed(name: string): Zone | undefined {
  const hours = abbreviations[name.toUpperCase()];
  const offset = hours === undefined ? offsetIn(name) : hours * hourMs;
  if (offset !== undefined) return () => offset;
  if (!name.includes("/")) return undefined;
  try {
    const format = new Intl.DateTimeFormat("en", { timeZone: name, timeZoneName: "longOffset" });
    return (instant) => offsetIn(/GMT[+-]\d\d:\d\d/.exec(format.format(instant))?.[0] ?? "") ?? 0;
  } catch {
    return undefined;
  }
}

function offsetIn(text: string): number | undefined {
  const [, sign, hours, minutes = "0"] = /^(?:UTC|GMT)?([+-])([01]?\d|2[0-3])(?::?([0-5]\d))?$/i.exec(text) ?? [];
  return sign ? Number(`${sign}1`) * (Number(hours) * 60 + Number(minutes)) * 60_000 : undefined;
}

/** "+01:00". */
export const offsetText = (offset: number): string =>
  `${offset < 0 ? "-" : "+"}${new Date(Math.abs(offset)).toISOString().slice(11, 16)}`;

/**
 * The instants at which the clocks of a zone show `wall`, oldest first. There are two when summer time ends. A time
 * that the clocks skip is read as if they had not been set yet.
 */
export function instantsOf(wall: number, zone: Zone): readonly number[] {
  const before = wall - zone(wall - dayMs);
  const after = wall - zone(wall + dayMs);
  const shown = [...new Set([before, after])].filter((instant) => instant + zone(instant) === wall);
  return shown.length > 0 ? shown : [before];
}
