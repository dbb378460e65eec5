import { visibleJson } from "./visible-text.ts";

/** People paste these where a path belongs, and messages repeat paths. One that is cut short is hidden too. */
const secrets = new RegExp(
  [
    // A credentials file, with the warning that nsc writes between its two blocks.
    /-{3,} ?BEGIN NATS USER JWT[\s\S]{0,20000}?END USER NKEY SEED-*(?:\s*\*{5,})?/,
    /-{3,} ?BEGIN [A-Z ]*PRIVATE KEY(?:[\s\S]{0,20000}?END [A-Z ]*PRIVATE KEY-*|[\s\S]*)/,
    // The seed and the private key of an nkey, classical or post-quantum.
    /(?<![A-Z2-7])(?:S[OAUNCX](?:A|PQ)[A-Z2-7]{40,}|P[A-D][A-Z2-7]{106}|PPQ[235W][A-Z2-7]{56})/,
    /AGE-SECRET-KEY-[A-Z\d-]{20,}/,
    // Any of them in base64, as a reference and as Kubernetes stores them.
    /data:[\w/+.;= -]{0,80}base64 ?,[\w+/=-]{16,}/,
    /(?<![\w+])(?:LS0tLS1CRUdJTi|U[01][09EVMh]B(?=[\w+/]{72}))[\w+/=-]{40,}/,
    /eyJ[\w-]{10,200}\.(?<claims>eyJ[\w-]{10,})\.[\w-]*/,
  ]
    .map(({ source }) => source)
    .join("|"),
  "g",
);

/** The JWT of a user may be a bearer token. Those of accounts and operators are public, and commands print them. */
function isOfUser(claims: string): boolean {
  const whole = claims.slice(0, claims.length - (claims.length % 4 === 1 ? 1 : 0));
  return /"type": ?"user"/.test(atob(whole.replaceAll("-", "+").replaceAll("_", "/")));
}

/** Replaces seeds, private keys, credentials files and users' JWTs. Doing it twice changes nothing more. Pure. */
export const withoutSecrets = (text: string): string =>
  text.replace(secrets, (found, claims?: string) => (claims === undefined || isOfUser(claims) ? "(a secret)" : found));

export const holdsSecret = (text: string): boolean => withoutSecrets(text) !== text;

/** `visibleJson` of a document that Relight has written itself. The content of messages must stay as it is. */
export function jsonWithoutSecrets(document: unknown): string {
  const json = visibleJson(document);
  if (!holdsSecret(json)) return json;
  const hidden = (_key: string, value: unknown): unknown => (typeof value === "string" ? withoutSecrets(value) : value);
  return visibleJson(JSON.parse(json, hidden));
}
