import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { nowhere, withWhereabouts } from "../../hints/suggested-commands.ts";
import { splitIdentity } from "../../jetstream/accounts/site.ts";
import { safetyHoldEnd } from "../../repository/retention/holds.ts";
import { timeText } from "../../text/text.ts";
import type { SiteComparison } from "./compare-site.ts";
import { each, type Finding } from "./left-out.ts";
import type { PlannedSite } from "./plan-site.ts";
import type { Remainder } from "./site-plan.ts";
import type { SiteStreamResult } from "./site-run.ts";

export interface SiteEnd {
  /** Accounts that the site did not get. */
  readonly failedAccounts: readonly { readonly name: string; readonly error: { message: string; hint: string } }[];
  readonly results: readonly SiteStreamResult[];
  readonly comparison: SiteComparison | undefined;
}

/** All that is left for a person, the most urgent first. Equal findings are joined. Pure. */
export function listRemainders({ plan, streams, leftOut }: PlannedSite, end: SiteEnd): Remainder[] {
  const { failedAccounts, results, comparison } = end;
  const ahead = results.flatMap(({ key, name, status }): Finding | [] => {
    const { ahead, backup } = streams.get(key) ?? {};
    if (!ahead || !backup || status !== "restored") return [];
    const text = `the backup ends at sequence ${backup.lastSequence}, but ${ahead.copy} had copied up to ${ahead.seen}. The messages in between exist only in ${ahead.copy}, and new messages are numbered after them`;
    return { code: "copy-ahead", about: name, text };
  });
  // The streams of an account that has failed need no line of their own.
  const failed = new Set(
    plan.accounts.filter(({ name }) => failedAccounts.some((one) => one.name === name)).map(({ target }) => target),
  );
  const tried = results.filter(({ account }) => !failed.has(splitIdentity(account).account));
  const warnings = new Map(plan.streams.map(({ key, warnings }) => [key, warnings]));
  return joined([
    ...failedAccounts.map(({ name, error }) => notRestored(name, error)),
    ...tried.flatMap(({ name, account, error }) => (error ? notRestored(name, error, account) : [])),
    ...(comparison?.differences ?? []).map((one): Finding => ({ ...one, code: "differs" })),
    ...leftOut,
    ...each(
      results.filter(({ status }) => status === "skipped").map(({ name }) => name),
      {
        code: "not-restored",
        text: "skipped because a different stream with this name already exists",
        hint: `Pass ${Flag.ifExists} merge to merge the backup into the existing stream.`,
      },
    ),
    ...(comparison?.waiting ?? []).map(
      (one): Finding => ({
        ...one,
        code: "copy-waits",
        hint: "Check that the origin stream exists and is reachable through account imports and leaf node connections.",
      }),
    ),
    ...ahead,
    ...each(
      plan.accounts.filter(({ id, target }) => id !== target).map(({ name }) => name),
      {
        code: "new-users",
        text: "restored into a different account, so applications need credentials for the new account",
      },
    ),
    ...plan.warnings.flatMap(({ about, text }) => each(about, { code: "warning", text })),
    ...plan.accounts.flatMap(({ name, warnings }) =>
      warnings.map((text): Finding => ({ code: "warning", about: name, text })),
    ),
    ...results.flatMap(({ key, name, status, notes }) =>
      [...new Set([...notes, ...((status === "restored" && warnings.get(key)) || [])])].map(
        (text): Finding => ({ code: "warning", about: name, text }),
      ),
    ),
    ...results.flatMap(({ name, safetySnapshot: id }): Finding | [] => {
      if (id === undefined) return [];
      const hint = `When you no longer need the snapshot, allow its deletion: ${shellCommand`relight release ${id}`}`;
      const text = `saved the previous state as snapshot ${id} (protected from deletion until ${timeText(safetyHoldEnd(id))})`;
      return { code: "held", about: name, text, hint };
    }),
  ]);
}

/** The list with the notes that results have got since it was made. They come before the held snapshots. Pure. */
export function withLaterNotes(
  listed: readonly Remainder[],
  results: readonly Pick<SiteStreamResult, "name" | "notes">[],
): Remainder[] {
  const later = results.flatMap(({ name, notes }) =>
    notes.map((text): Finding => ({ code: "warning", about: name, text })),
  );
  const { held = [], others = [] } = Object.groupBy(listed, ({ code }) => (code === "held" ? "held" : "others"));
  return [...others, ...joined(later), ...held];
}

/** What the old site had, and no plan brings back. Pure. */
export const listLeftOut = ({ leftOut }: PlannedSite): Remainder[] => joined(leftOut);

function joined(findings: readonly Finding[]): Remainder[] {
  const groups = Map.groupBy(findings, ({ code, text }) => `${code} ${text}`).values();
  return [...groups].map((group) => ({ ...(group[0] as Finding), about: group.map(({ about }) => about).sort() }));
}

/** The engine works in one account, so its hints name streams without it. Another account may have the same names. */
function notRestored(about: string, error: { message: string; hint: string }, account?: string): Finding {
  const hint = withWhereabouts(error.hint, { ...nowhere, account });
  return { code: "not-restored", about, text: error.message, hint: hint || undefined };
}
