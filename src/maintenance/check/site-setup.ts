import { RelightError } from "../../errors.ts";
import { streamsOfSite } from "../../jetstream/accounts/site.ts";
import type { SiteAccess } from "../../jetstream/accounts/site-access.ts";
import { countText, shortNameList } from "../../text/text.ts";
import type { OpenAccounts } from "./check-setup.ts";

/** Opens each account that has streams, as a backup of all accounts would. Throws what a survey throws. */
export async function openForCheck(site: SiteAccess, signal?: AbortSignal): Promise<OpenAccounts> {
  const survey = await site.survey(signal);
  const { accounts, servers, gaps, listsAll } = survey;
  const withStreams = streamsOfSite(survey);
  const closed: string[] = [];
  for (const { id, jwt, domains } of accounts) {
    const isEmpty = domains.length > 0 && domains.every(({ streams }) => streams.length === 0);
    if (isEmpty && (await site.lacksWayInto(id, jwt ?? undefined))) closed.push(id);
  }
  const opened = await site.openAll(withStreams.keys(), { purpose: "backup", signal });
  const notes = [
    `the system account sees ${countText(accounts.length, "account")} on ${countText(servers.length, "server")}`,
    ...(listsAll ? [] : ["their resolver shows only the accounts that are in use"]),
    ...(closed.length === 0 ? [] : [`${shortNameList(closed)} will need a key or a user with the first stream`]),
  ];
  return {
    site: notes.join("; "),
    sessions: opened.sessions.map(({ session }) => session),
    unreachable: [
      ...gaps.map(({ about, text }) => ({ account: about, error: new RelightError("SITE_INCOMPLETE", text) })),
      ...opened.unreachable,
    ],
    [Symbol.asyncDispose]: () => opened[Symbol.asyncDispose](),
  };
}
