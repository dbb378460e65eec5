/** A time in which other servers were backed up as a site. A person has said that they never were that site. */
export interface SetAside {
  /** RFC 3339. */
  readonly from: string;
  /** RFC 3339; the first moment that no longer belongs to it. */
  readonly until: string;
  /** The followers of those servers, which may write on for a while. */
  readonly writers: readonly string[];
  /** The operator has accepted that the site lacks the messages of that time. */
  readonly isReleased?: true | undefined;
}

/** What 1.0.0 has handed over to another site, and could not delete. */
export interface HandedOver {
  readonly names: readonly string[];
  readonly writers: readonly string[];
}

/** The objects that tell of a site's streams. Their names begin with their time. */
const history =
  /^(?:(?:snapshots|sites|logs|confirmations)\/|reports\/(?=.*-(?:restore|restore-under-way|merge|difference|suspects)$))(\d{8}T[\d.]+Z)/;

const asInNames = (time: string): string => time.replace(/[-:]/g, "");

const isLogOf = (writers: readonly string[], name: string): boolean =>
  name.startsWith("logs/") && writers.includes(name.split("-")[1] ?? "");

/** Pure. */
export function isSetAside(spans: readonly SetAside[], name: string): boolean {
  const time = spans.length > 0 ? history.exec(name)?.[1] : undefined;
  if (time === undefined) return false;
  return spans.some(
    ({ from, until, writers }) => (asInNames(from) <= time && time < asInNames(until)) || isLogOf(writers, name),
  );
}

/** Pure. */
export function isHandedOver({ names, writers }: HandedOver): (name: string) => boolean {
  const named = new Set(names);
  return (name) => named.has(name) || isLogOf(writers, name);
}
