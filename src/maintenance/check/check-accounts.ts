import { noStreams } from "../../backup/account/no-streams.ts";
import { RelightError } from "../../errors.ts";
import type { ListedSite } from "../../jetstream/accounts/account-access.ts";
import { accountNameOf } from "../../jetstream/accounts/account-name.ts";
import type { OpenAccounts } from "../../jetstream/accounts/open-accounts.ts";
import { silentStream } from "../../jetstream/api-error.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { planCapture } from "../../jetstream/capture/capture-stream.ts";
import { connectedAs, connectedAsText } from "../../jetstream/connected-as.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { readAhead } from "../../system/in-parallel.ts";
import { countText, shortNameList } from "../../text/text.ts";
import { describePurgeDetection, findPurgeDetection, type PurgeDetection } from "./check-audit.ts";
import { canUseSnapshot, checkPermissions } from "./check-permissions.ts";
import { checkRecordedAudit } from "./check-recorded-audit.ts";
import type { ClockReading } from "./clocks.ts";
import { attempt, type CheckResult } from "./setup-check.ts";

export interface AccountRules {
  readonly allowEmpty?: boolean | undefined;
  /** The setting `audit_events`. */
  readonly auditEvents?: boolean | undefined;
  /** Whether a backup would read this stream. Default: all. */
  readonly isCovered?: ((stream: { readonly account: string; readonly stream: string }) => boolean) | undefined;
}

const concurrency = 4;

/** Checks the site and each account. It adds the servers' times to `clocks`. Throws only CANCELLED. */
export async function* checkAccounts(
  context: Context,
  { site, sessions, unreachable }: OpenAccounts,
  rules: AccountRules,
  clocks: ClockReading[],
): AsyncGenerator<CheckResult> {
  if (site) yield { name: "server", ...(await attempt(context, () => describeSite(site))) };
  const gaps = (site?.survey.gaps ?? []).map(({ about, text }) => {
    return { account: about, error: new RelightError("SITE_INCOMPLETE", text) };
  });
  for (const { account, error } of [...gaps, ...unreachable]) {
    yield { name: "server", account, text: `${account}: ${error.message}`, error };
  }
  const accountsByDetection = new Map<PurgeDetection, readonly string[]>();
  const checked = readAhead(sessions, concurrency, async ({ account, session }) => {
    const checks = await checkAccount(context, session.api, rules, clocks);
    const isReachable = !checks.some(({ name, error, listed }) => name === "server" && error && !listed);
    const detection = isReachable ? await findPurgeDetection(session.api, rules.auditEvents) : undefined;
    const name = site?.names.nameOf(account) ?? account;
    if (detection) accountsByDetection.set(detection, [...(accountsByDetection.get(detection) ?? []), name]);
    if (!site) return checks.map((check) => ({ ...check, account }));
    // One line is enough for each account of a site.
    return checks
      .filter(({ name, error }) => name !== "server" || error)
      .map((check) => ({ ...check, account, text: `${account}: ${check.text}` }));
  });
  for await (const checks of checked) yield* checks;
  for (const detection of [...accountsByDetection.keys()].sort()) {
    const accounts = site || sessions.length > 1 ? accountsByDetection.get(detection)?.toSorted() : undefined;
    yield describePurgeDetection(detection, accounts ?? []);
  }
}

async function describeSite({ survey, lacksWayInto }: ListedSite): Promise<string> {
  const { accounts, servers, listsAll } = survey;
  const closed: string[] = [];
  for (const { id, jwt, domains } of accounts) {
    const isEmpty = domains.length > 0 && domains.every(({ streams }) => streams.length === 0);
    if (isEmpty && (await lacksWayInto(id, jwt ?? undefined))) closed.push(id);
  }
  return [
    `found ${countText(accounts.length, "account")} on ${countText(servers.length, "server")}`,
    ...(listsAll ? [] : ["the resolver lists only active accounts"]),
    ...(closed.length === 0
      ? []
      : [
          `no credentials for ${shortNameList(closed)} (no streams yet, but credentials will be required to back up new streams)`,
        ]),
  ].join("; ");
}

async function checkAccount(
  context: Context,
  api: JetStreamApi,
  { allowEmpty, isCovered = () => true }: AccountRules,
  clocks: ClockReading[],
): Promise<readonly CheckResult[]> {
  const clock = clockOf(context);
  const as = await connectedAs(api);
  const account = accountNameOf(as);
  let listed: CheckResult["listed"];
  let streams: readonly StreamInfo[] = [];
  let advisories: readonly CheckResult[] = [];
  const server = await attempt(context, async () => {
    const before = clock.now();
    const list = await api.streams();
    const ts = list.streams[0]?.ts;
    if (ts) clocks.push({ of: "the server", time: Date.parse(ts), before, after: clock.now() });
    listed = { account, streams: [...list.streams.map(({ config }) => config.name), ...list.missing] };
    streams = list.streams.filter(({ config }) => isCovered({ account, stream: config.name }));
    advisories = checkRecordedAudit(list.streams);
    const silent = list.missing.find((stream) => isCovered({ account, stream }));
    if (silent !== undefined) throw silentStream(silent, list.offline[silent]);
    if (list.streams.length === 0 && !allowEmpty) throw await noStreams(api);
    // The line is already labelled "server".
    return `${connectedAsText(as).replace(/^server /, "")}, version ${api.serverVersion.text}`;
  });
  if (streams.length === 0) return [{ name: "server", listed, ...server }];
  const permissions = await attempt(context, async () => {
    if (as.restricted !== false) await checkPermissions(api, streams);
    // With all permissions, only a stream without snapshots can be out of reach.
    for (const info of as.restricted === false ? streams : []) {
      if (!(await canUseSnapshot(api, info))) await planCapture(api, info, { inboxPrefix: api.inboxPrefix });
    }
    return `sufficient to back up ${countText(streams.length, "stream")}`;
  });
  return [{ name: "server", listed, ...server }, { name: "permissions", listed, ...permissions }, ...advisories];
}
