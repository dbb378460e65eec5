import { SubjectPattern } from "../../formats/subjects/subject-pattern.ts";

/** The filter subjects of a consumer, or ">" if it has none. Pure. */
export function filtersOf(config: { readonly [key: string]: unknown }): readonly string[] {
  const { filter_subject: one, filter_subjects: several } = config;
  if (Array.isArray(several) && several.length > 0) return several;
  return [typeof one === "string" && one !== "" ? one : ">"];
}

/** The `subjects` that are not completely covered by the others. Pure. */
export function uncovered(subjects: readonly string[], by: readonly string[]): readonly string[] {
  const patterns = by.map((subject) => new SubjectPattern(subject));
  return subjects.filter((subject) => !patterns.some((pattern) => pattern.covers(subject)));
}
