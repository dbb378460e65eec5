import type { Command } from "commander";
import type { AccountSettings } from "../../agent/configuration/accounts.ts";
import { asRelightError, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { optionWords } from "../../hints/suggested-commands.ts";
import { nameList } from "../../text/text.ts";
import { hasOption } from "./configured-options.ts";
import { connectionFlags } from "./connection-options.ts";
import { openRepositoryFromFlags } from "./open-sites.ts";
import { accountIn, argumentOf, streamArguments } from "./stream-arguments.ts";

/** What a server says of an account in the file. */
interface Asked {
  readonly account: AccountSettings;
  /** Undefined if it cannot be reached; empty if the server does not tell. */
  readonly name?: string;
  readonly logins?: readonly string[] | undefined;
  readonly hasStream?: boolean;
  readonly error?: RelightError;
}

/**
 * For a command that works in one account, finds the one that its streams belong to. It never guesses: it throws USAGE
 * if there are several or none. Also throws what connecting and opening the repository throw.
 */
export async function chooseAccount(command: Command, accounts: readonly AccountSettings[]): Promise<AccountSettings> {
  const streams = streamArguments(command);
  const [only, second] = accounts;
  if (only && !second && !streams.some((name) => accountIn(name) !== undefined)) return only;
  const selectsLost = command.getOptionValue("lost") !== undefined;
  if (streams.length === 0 && !selectsLost) throw undecided("the configuration file lists several accounts", accounts);
  if (!hasOption(command, "repository")) return await whoHas(command, accounts, streams[0] as string);

  const [owner, ...others] = await ownersOf(command, selectsLost ? await lostAmong(command, streams) : streams);
  if (others.length > 0) {
    const stream = streams[0]?.split("/").at(-1) ?? "*";
    const names = [owner, ...others].map((one) => shellCommand`${`${one}/${stream}`}`);
    throw new RelightError(
      "USAGE",
      `matching streams exist in several accounts: ${nameList([owner as string, ...others])}`,
      {
        hint:
          streams.length <= 1
            ? `Specify the account: ${names.join(" or ")}`
            : "Specify streams from one account at a time.",
      },
    );
  }
  const asked = await Promise.all(accounts.map((account) => ask(command, account)));
  const found = asked.find(({ name }) => name === owner || (name === "" && !second));
  if (found) return found.account;
  const failure = asked.find(({ error }) => error)?.error;
  if (failure) throw failure;
  const successor = ["restore", "undo"].includes(command.name())
    ? await findSuccessor(command, owner, asked)
    : undefined;
  const replacement = successor === undefined ? undefined : asked.find(({ name }) => name === successor);
  if (replacement) return replacement.account;
  const reached = nameList(asked.map(({ name }) => name ?? ""));
  throw new RelightError(
    "USAGE",
    `the configuration file has no credentials for account ${owner} (only for ${reached})`,
    {
      hint: `Specify the target connection with ${Flag.context}, or with ${Flag.server} and credentials.`,
    },
  );
}

async function findSuccessor(
  command: Command,
  account: string | undefined,
  asked: readonly Asked[],
): Promise<string | undefined> {
  const { latestEntries } = await import("../../repository/snapshots/latest-entries.ts");
  const { successorOf } = await import("../../repository/losses/unreachable-accounts.ts");
  const { readRestores } = await import("../../repository/restores/restore-records.ts");
  const repository = await openRepositoryFromFlags(command.optsWithGlobals());
  const entries = await latestEntries(repository);
  const reached = new Map(asked.map(({ name = "", logins = [] }) => [name, logins]));
  if (account === undefined || entries.values().some((entry) => entry.account === account))
    return successorOf([...entries.values()], account ?? null, reached);
  // Once all streams of a renamed account are merged, only the records of those restores name its successor.
  const moves = (await readRestores(repository)).filter(({ copyOf, fromSite }) => !copyOf && !fromSite);
  return moves.findLast(({ fromAccount }) => fromAccount === account)?.account;
}

/** The streams that `--lost` selects, as ACCOUNT/STREAM. Throws NO_STREAMS. */
async function lostAmong(command: Command, streams: readonly string[]): Promise<readonly string[]> {
  const { lostStreams } = await import("../../maintenance/overview/lost-streams.ts");
  const repository = await openRepositoryFromFlags(command.optsWithGlobals());
  return await lostStreams(repository, command.getOptionValue("lost"), streams);
}

/** The repository decides, because a stream that was deleted may still have a namesake in another account. */
async function ownersOf(command: Command, streams: readonly string[]): Promise<readonly string[]> {
  const named = streams.flatMap((name) => accountIn(name) ?? []);
  if (named.length === streams.length) return [...new Set(named)];
  const { matchStreams } = await import("../../source/select-streams.ts");
  const flags = command.optsWithGlobals();
  const moment = { snapshot: String(argumentOf(command, /^snapshot$/) ?? "latest"), at: flags.at ?? flags.to };
  const { states, expired } = await matchStreams(await openRepositoryFromFlags(flags), {
    ...moment,
    streams,
    withGone: true,
  });
  return [...new Set([...states.map(({ entry }) => entry), ...expired].map(({ account }) => account))];
}

async function whoHas(
  command: Command,
  accounts: readonly AccountSettings[],
  stream: string,
): Promise<AccountSettings> {
  const asked = await Promise.all(accounts.map((account) => ask(command, account, stream)));
  const unknown = asked.find(({ error }) => error);
  if (unknown?.error) {
    throw undecided(
      `cannot check whether stream ${stream} exists in ${unknown.account.label}: ${unknown.error.message}`,
      accounts,
    );
  }
  const owners = asked.filter(({ hasStream }) => hasStream).map(({ account }) => account);
  if (owners.length > 1) throw undecided(`stream ${stream} exists in several accounts`, owners);
  // If none has it, the command says so in its own words.
  return (owners[0] ?? accounts[0]) as AccountSettings;
}

async function ask(command: Command, account: AccountSettings, stream?: string): Promise<Asked> {
  const { openSessionFromFlags } = await import("../open-session.ts");
  const { accountName } = await import("../../jetstream/accounts/account-name.ts");
  try {
    await using session = await openSessionFromFlags(
      { ...connectionFlags(command), ...account.connection },
      new AbortController().signal,
    );
    const hasStream = stream !== undefined && (await session.api.streamNames()).includes(stream);
    return { account, name: await accountName(session.api), logins: session.logins, hasStream };
  } catch (error) {
    return { account, error: asRelightError(error) };
  }
}

function undecided(reason: string, accounts: readonly AccountSettings[]): RelightError {
  const choices = accounts.map(({ connection: { context, creds } }) => {
    return shellCommand`${{ typed: optionWords(context ? { context } : { creds }) }}`;
  });
  return new RelightError("USAGE", reason, { hint: `Select an account with ${choices.join(" or ")}` });
}
