import { Flag } from "../../hints/flag.ts";
import { claimsOf, isOlderJwt } from "../../jetstream/accounts/account-jwt.ts";
import { isSignedByOperator } from "../../jetstream/accounts/jwt-signers.ts";
import type { SiteSurvey } from "../../jetstream/accounts/site.ts";
import { originsFirst } from "../../jetstream/origins-first.ts";

import { timeText } from "../../text/text.ts";
import type { Refusal } from "../plan/restore-plan.ts";
import { importsIn } from "../target/find-origins.ts";
import type { AccountMap } from "./map-accounts.ts";
import type { SiteBackup } from "./select-site.ts";
import type { PlannedAccount } from "./site-plan.ts";

export interface AccountsCase {
  readonly backup: Pick<SiteBackup, "accounts" | "record">;
  readonly site: Pick<SiteSurvey, "operators" | "systemAccount" | "accounts" | "listsAll">;
  /** The newest JWT that any server has, by account. */
  readonly jwts: ReadonlyMap<string, string>;
  readonly map: AccountMap;
  /** Ms since 1970. */
  readonly now: number;
}

/** Decides for each account whether its JWT is pushed. Exporters come before their importers. Pure. */
export function planAccounts(one: AccountsCase): PlannedAccount[] {
  const { backup, site, map } = one;
  // The new servers bring their own system account.
  const meant = backup.accounts.filter(({ id }) => id !== backup.record?.systemAccount || id === site.systemAccount);
  const ordered = originsFirst(
    meant,
    ({ id }) => id,
    ({ jwt }) => importsIn(jwt).map(({ account = "" }) => account),
  );
  const byName = Map.groupBy(site.accounts, ({ name }) => name);
  const old = new Set(backup.accounts.map(({ id }) => id));
  const listed = new Set(site.accounts.map(({ id }) => id));
  return ordered.map((account): PlannedAccount => {
    const { id } = account;
    const [target, { name }] = [map.targetOf(id), map.placeOf(id)];
    const hasNamesake = target === id && (byName.get(account.name) ?? []).some((other) => !old.has(other.id));
    const mapping = hasNamesake ? `${Flag.mapAccount} '*=*'` : `${Flag.mapAccount} OLD=NEW`;
    const decided = decide(one, { ...account, name, target, isListed: listed.has(target), mapping });
    const twice = `the site has another account of this name; for the streams to go into that one, pass ${mapping}`;
    return { id, target, name, ...decided, warnings: hasNamesake && decided.action === "push" ? [twice] : [] };
  });
}

interface Wanted {
  readonly id: string;
  readonly target: string;
  readonly name: string;
  readonly jwt: string | null;
  readonly isListed: boolean;
  readonly mapping: string;
}

function decide(
  { site, jwts, now }: AccountsCase,
  { id, target, jwt, isListed, mapping }: Wanted,
): Pick<PlannedAccount, "action" | "refusal"> {
  const there = jwts.get(target);
  if (there !== undefined && (target !== id || jwt === null || !isOlderJwt(there, jwt))) {
    const action = target === id && jwt !== null && there !== jwt ? "keep-newer" : "keep";
    return { action, refusal: expiry(there, now) };
  }
  const refuse = (code: string, text: string, hint: string) => ({
    action: "refuse" as const,
    refusal: { code, text, hint },
  });
  // A memory or URL resolver shows an account only once somebody has used it.
  if (target !== id || (jwt === null && (isListed || !site.listsAll))) return { action: "keep" };
  if (jwt === null) {
    return refuse(
      "no-account",
      "the servers lack this account, and the backup has no JWT of it",
      `Add it to the servers, or pass ${mapping} with an account that they have.`,
    );
  }
  if (site.operators.length === 0) {
    return refuse(
      "no-operator",
      "the servers have no operator, so they take no JWT",
      `Put the operator into their configuration, or pass ${mapping}.`,
    );
  }
  // A resolver stores any JWT. The server checks its issuer only when a user connects.
  if (!isSignedByOperator(jwt, site.operators)) {
    return refuse(
      "other-operator",
      "its JWT is signed by a key that the servers' operator does not have",
      `Start the servers with the old operator's JWT. Or create the accounts again under their old names, push them, and pass ${Flag.mapAccount} '*=*'.`,
    );
  }
  if (!site.listsAll) return { action: "keep" };
  // A resolver deletes a JWT that has expired.
  const refusal = expiry(jwt, now);
  return { action: refusal ? "refuse" : "push", refusal };
}

function expiry(jwt: string, now: number): Refusal | undefined {
  const { exp } = claimsOf(jwt);
  if (!exp || exp * 1_000 > now) return undefined;
  return {
    code: "jwt-expired",
    text: `its JWT expired at ${timeText(new Date(exp * 1_000).toISOString())}, so no user can connect`,
    hint: "Issue it again with the operator's key, push it, and run this command again.",
  };
}
