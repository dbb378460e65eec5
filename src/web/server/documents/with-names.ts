import type { AccountNames } from "../../../jetstream/accounts/account-names.ts";

/** The page sends these back, or compares them, so they keep the keys of accounts. */
const exact: ReadonlySet<string> = new Set(["account", "id", "plan", "confirm", "filters", "name", "repository"]);

/** Puts the names of accounts into all sentences and commands of a document. Messages of users stay as they are. Pure. */
export function withNames<Content>(content: Content, names: AccountNames | undefined): Content {
  const named = (value: unknown, field: string): unknown => {
    if (exact.has(field) || field === "messages") return value;
    if (typeof value === "string") return field === "stream" && !value.includes("/") ? value : names?.inText(value);
    if (typeof value !== "object" || value === null) return value;
    if (Array.isArray(value)) return value.map((one) => named(one, field));
    return Object.fromEntries(Object.entries(value).map(([key, one]) => [key, named(one, key)]));
  };
  return names ? (named(content, "") as Content) : content;
}
