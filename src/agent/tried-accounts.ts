import { RelightError } from "../errors.ts";
import type { ListedSite } from "../jetstream/accounts/account-access.ts";
import type { AccountRules } from "../maintenance/check/check-accounts.ts";
import type { CheckResult } from "../maintenance/check/setup-check.ts";
import { countText, foldByCause, shortNameList } from "../text/text.ts";
import type { Tried } from "./try-receivers.ts";

type IsCovered = NonNullable<AccountRules["isCovered"]>;

const failure = (what: string, error: RelightError): Tried => ({ what, text: error.message, error });

const countCovered = ({ account, streams }: NonNullable<CheckResult["listed"]>, isCovered: IsCovered): number =>
  streams.filter((stream) => isCovered({ account, stream })).length;

/** What `--check` says of one user of the file: each failed check, or else what it backs up. Pure. */
export function triedUser(label: string, checks: readonly CheckResult[], isCovered: IsCovered): readonly Tried[] {
  // A failure without an account has kept all of them from being opened.
  const own = checks.filter(
    ({ name, account = label }) => ["server", "permissions"].includes(name) && account === label,
  );
  const failures = own.flatMap(({ error }) => (error ? failure(label, error) : []));
  const listed = own[0]?.listed;
  if (failures.length > 0 || listed === undefined) return failures;
  const covered = countCovered(listed, isCovered);
  const streams = countText(listed.streams.length, "stream");
  if (covered > 0) {
    return [
      {
        what: label,
        text: `will back up ${covered === listed.streams.length ? streams : `${covered} of ${streams}`} in account ${listed.account}`,
        error: undefined,
      },
    ];
  }
  const hint =
    listed.streams.length > 0
      ? "Check `include` and `exclude` in the configuration file."
      : "Check that the credentials belong to the intended account.";
  const message =
    listed.streams.length > 0
      ? `the configuration excludes every stream in account ${listed.account} (${streams})`
      : `account ${listed.account} has no streams to back up`;
  return [
    failure(label, new RelightError("NO_STREAMS", message, { hint, context: { streams: listed.streams.length } })),
  ];
}

const noWayIn =
  "Configure `signing_keys`, `credentials_command` or a user for this account, or add the account to `exclude`. With auth callout, configure a user that the callout assigns to the account.";

/**
 * What `--check` says of all accounts. Only those that fail get a line of their own. `site`: undefined if the system
 * account does not answer. Pure.
 */
export function triedSite(
  checks: readonly CheckResult[],
  site: ListedSite | undefined,
  isCovered: IsCovered,
): readonly Tried[] {
  const what = "all accounts";
  const whole = checks.find(({ name, account }) => name === "server" && account === undefined);
  if (site === undefined || whole?.error) return whole?.error ? [failure(what, whole.error)] : [];
  const { survey, names } = site;
  const failed = checks.flatMap(({ account, error }) => {
    if (account === undefined || error === undefined) return [];
    const text = names.inText(error.message);
    if (error.code === "SITE_INCOMPLETE") {
      return failure(
        names.inText(account),
        new RelightError("TIMEOUT", text, { hint: "Check that the server is running." }),
      );
    }
    const hint = error.code === "NO_CREDENTIALS" && !error.context.isUnproven ? noWayIn : error.hint;
    return failure(names.inText(`account ${account}`), new RelightError(error.code, text, { hint }));
  });
  failed.sort((a, b) => (a.what < b.what ? -1 : 1));
  const folded = foldByCause(failed, ({ text }) => text).map(({ fault, same }) =>
    same.length > 0 ? { ...fault, what: `${fault.what} and ${same.length} more` } : fault,
  );
  const ready = checks.flatMap(({ name, error, listed }) => (name === "permissions" && !error && listed) || []);
  const streams = ready.reduce((sum, listed) => sum + countCovered(listed, isCovered), 0);
  const readyNames = shortNameList(ready.map(({ account }) => names.nameOf(account)).sort());
  const seen = `found ${countText(survey.servers.length, "server")} and ${countText(survey.accounts.length, "account")}`;
  const idle = failed.length > 0 ? seen : `${seen}; no streams to back up`;
  const text = ready.length > 0 ? `${seen}; will back up ${countText(streams, "stream")} in ${readyNames}` : idle;
  return [{ what, text, error: undefined }, ...folded];
}
