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
    const target = map.targetOf(id);
    const { name } = map.placeOf(id);
    const hasNamesake = target === id && (byName.get(account.name) ?? []).some((other) => !old.has(other.id));
    const mapping = hasNamesake ? `${Flag.mapAccount} '*=*'` : `${Flag.mapAccount} OLD=NEW`;
    const decided = decide(one, { ...account, name, target, isListed: listed.has(target), mapping });
    const twice = `the site already has a different account with this name. To restore into the existing account, pass ${mapping}`;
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
      "the account does not exist on the servers, and the backup does not contain its JWT",
      `Create the account on the servers, or pass ${mapping} to restore into an existing account.`,
    );
  }
  if (site.operators.length === 0) {
    return refuse(
      "no-operator",
      "the servers are not in operator mode, so they do not accept account JWTs",
      `Add the operator to the server configuration, or pass ${mapping}.`,
    );
  }
  // A resolver stores any JWT. The server checks its issuer only when a user connects.
  if (!isSignedByOperator(jwt, site.operators)) {
    return refuse(
      "other-operator",
      "the account JWT is signed by a key that does not belong to the servers' operator",
      `Start the servers with the original operator JWT. Alternatively, recreate the accounts with their original names, push them, and pass ${Flag.mapAccount} '*=*'.`,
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
    text: `the account JWT expired at ${timeText(new Date(exp * 1_000).toISOString())}, so no user can connect`,
    hint: "Reissue the account JWT with the operator key, push it, and rerun this command.",
  };
}
