/** The filter subjects of a consumer. Empty if it has none. Pure. */
export function filtersOf({
  filter_subject: one,
  filter_subjects: several,
}: Readonly<Record<string, unknown>>): string[] {
  const given = Array.isArray(several) && several.length > 0 ? several : [one];
  return given.filter((filter): filter is string => typeof filter === "string" && filter !== "");
}

/** The subjects that a consumer reads: its filters, or ">". Pure. */
export function subjectsOf(config: Readonly<Record<string, unknown>>): string[] {
  const filters = filtersOf(config);
  return filters.length > 0 ? filters : [">"];
}
