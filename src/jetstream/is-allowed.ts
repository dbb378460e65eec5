import type { SubjectRule } from "./landing.ts";

/** The subject may have wildcards. Pure. */
export function isAllowed(subject: string, rule: SubjectRule | null | undefined): boolean {
  const covers = (pattern: string): boolean => isCovered(subject, pattern);
  return (!rule?.allow?.length || rule.allow.some(covers)) && !rule?.deny?.some(covers);
}

function isCovered(subject: string, pattern: string): boolean {
  const tokens = pattern.split(".");
  const wanted = subject.split(".");
  const fits = tokens.every((token, at) => at < wanted.length && [">", "*", wanted[at]].includes(token));
  return fits && (tokens.at(-1) === ">" || tokens.length === wanted.length);
}
