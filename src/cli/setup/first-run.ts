import { agentLogins, userOf } from "../../agent/agent-logins.ts";
import type { AgentSettings, CopySettings } from "../../agent/configuration/settings.ts";
import { openCopy } from "../../agent/copies.ts";
import { type Tried, tryAll } from "../../agent/try-receivers.ts";
import { backupToRepository } from "../../backup/repository/backup-to-repository.ts";
import { drillRestore } from "../../drill/restore/drill-restore.ts";
import { ignoring, isRelightError, RelightError } from "../../errors.ts";
import { connectSite } from "../../jetstream/accounts/connect-accounts.ts";
import { logIn } from "../../jetstream/accounts/log-in.ts";
import { copySite } from "../../maintenance/copy/copy-sites.ts";
import { failureOf } from "../../maintenance/overview/alarm.ts";
import { reportOf } from "../../maintenance/overview/facts.ts";
import { partialText } from "../../maintenance/overview/partial-drills.ts";
import type { RestoreDrillEvent } from "../../maintenance/overview/restore-drill-report.ts";
import type { Repository } from "../../repository/repository.ts";
import { undecided } from "../../repository/sites/site-questions.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { expiryAdvice } from "../../repository/store/bucket-rules.ts";
import { readLifecycle } from "../../repository/store/lifecycle.ts";
import { countText, shortNameList } from "../../text/text.ts";
import { agentHost } from "../agent-host.ts";
import { siteOfServers } from "../connect-site.ts";
import { storeOf } from "../options/repository-options.ts";
import { printMessage } from "../output/print-text.ts";
import { printSiteNotices } from "../output/site-notices.ts";
import type { CommandContext } from "../perform-command.ts";
import { tool } from "../version.ts";
import { isCluster } from "./offer-system.ts";
import { refuseUnrestoredServers } from "./refuse-unrestored-servers.ts";

export interface SetupContext extends CommandContext<Tried> {
  /** Called if the drill has passed, but has left out some streams. */
  readonly onSample?: () => void;
}

/** The drill shows that the way back works, and should not take long. The agent drills the other streams. */
const maxDrilled = { streams: 20, messages: 1_000_000 };

interface BackedUp {
  readonly repository: Repository;
  readonly entries: readonly StreamEntry[];
}

/** Backs up, restores in a drill, makes the second copy, and checks lifecycle rules. Throws only CANCELLED. */
export async function* firstRun(context: SetupContext, settings: AgentSettings): AsyncGenerator<Tried> {
  const done: BackedUp[] = [];
  yield* await tryAll(context, [["backup", () => backUp(context, settings, (one) => done.push(one))]]);
  for (const one of done) {
    const warning =
      "Check that this is the intended account. The agent will back up and restore-test new streams automatically.";
    if (one.entries.length === 0)
      yield { what: "drill", text: "skipped, because there are no streams to back up yet", warning, error: undefined };
    else yield* await tryAll(context, [["drill", () => drill(context, one)]]);
    for (const offsite of settings.copies) yield* await tryAll(context, [["copy", () => copy(context, one, offsite)]]);
    yield* await expiries(settings);
    if (!settings.site && (await isCluster(context, settings).catch(ignoring()))) {
      const warning = `To detect and recover from server failures, set \`system_context\` in ${settings.file}`;
      yield {
        what: "cluster",
        text: "monitoring is disabled, because no system account is configured",
        warning,
        error: undefined,
      };
    }
  }
}

/**
 * One failure for each bucket whose lifecycle rules will delete the repository or a copy. Without permission to read
 * the rules, only the expiry date of a stored object shows them, so an empty bucket passes.
 */
export async function expiries(settings: AgentSettings): Promise<readonly Tried[]> {
  const found = await Array.fromAsync([settings, ...settings.copies], async ({ repository }) => {
    // The steps before this one have told of a place that cannot be opened.
    const store = await storeOf(repository).catch(ignoring());
    const { expiry } = (store && (await readLifecycle(store, undefined))) ?? {};
    if (!store || !expiry) return [];
    const error = new RelightError("BUCKET_EXPIRES", expiry.text, { hint: expiryAdvice });
    return [{ what: store.address, text: error.message, error }];
  });
  return found.flat();
}

async function copy(
  { signal }: SetupContext,
  { repository }: BackedUp,
  { name, repository: place }: CopySettings,
): Promise<string> {
  const whole = await openCopy(repository, place, agentHost.openRepository);
  const { results } = await copySite(repository, whole, { name, tool, signal });
  const failed = results.filter(({ status }) => status === "failed").length;
  if (failed > 0) throw new RelightError("REPOSITORY_DAMAGED", `failed to copy ${countText(failed, "snapshot")}`);
  return `${countText(results.length, "snapshot")} copied to ${whole.store.address}`;
}

async function backUp(
  context: SetupContext,
  settings: AgentSettings,
  onDone: (done: BackedUp) => void,
): Promise<string> {
  const { signal, use } = context;
  const sessions = settings.site?.allAccounts
    ? use(await connectSite({ signal }, agentLogins(settings)))
    : await Array.fromAsync(settings.accounts, async (one) =>
        use(await logIn({ signal }, { settings: userOf(one).settings() })),
      );
  const whole = await agentHost.openRepository(settings.repository);
  const { siteName, file, targets } = settings;
  const { exclude, expectPurges, expectDeletions } = targets;
  const selection = { allowEmpty: true, streams: targets.streams ?? undefined, exclude, expectPurges, expectDeletions };
  await refuseUnrestoredServers(whole, sessions, { ...selection, signal, siteName, file });
  const { repository, notices } = await siteOfServers({ signal }, whole, sessions, { site: siteName });
  printSiteNotices(notices);
  const { results, losses, failedAccounts } = await backupToRepository(repository, sessions, {
    ...selection,
    tool,
    signal,
    parallel: settings.backupParallel,
    onRead: (done, total) => context.showProgress().update({ label: "streams", phase: "reading", done, total }),
  });
  if (failedAccounts[0]) throw failedAccounts[0].error;
  const entries = results.map((one) => {
    if (one.status === "failed") throw one.error;
    return one.entry;
  });
  const claim = notices.isInDoubt && notices.questions.find(({ kind }) => kind === "claim");
  if (claim) throw undecided(claim);
  if (losses.length > 0) {
    throw new RelightError(
      "HISTORY_DIVERGED",
      `data loss detected in ${shortNameList(losses.map(keyOf))}: earlier backups contain data that is missing on the server`,
      {
        hint: "Show the recovery options: relight status",
      },
    );
  }
  onDone({ repository, entries });
  return `${countText(entries.length, "stream")}, ${countText(
    entries.reduce((sum, one) => sum + one.messages, 0),
    "message",
  )}`;
}

async function drill({ signal, onSample }: SetupContext, { repository, entries }: BackedUp): Promise<string> {
  // An empty stream proves the least.
  const sizeOf = ({ messages }: StreamEntry): number => messages || Number.MAX_SAFE_INTEGER;
  let messages = 0;
  const chosen = entries
    .toSorted((a, b) => sizeOf(a) - sizeOf(b))
    .filter((one, at) => {
      messages += one.messages;
      return at === 0 || (at < maxDrilled.streams && messages <= maxDrilled.messages);
    });
  const onEvent = (event: RestoreDrillEvent): void => {
    if (event.kind === "preparing") printMessage(`        ${event.text}\n`);
  };
  const request = { snapshot: "latest", streams: chosen.map(keyOf), tool, signal, onEvent };
  const { passed, serverVersion, streams } = await drillRestore(repository, request).catch(async (cause: unknown) => {
    const error = isRelightError(cause, "SERVER_NOT_FOUND") ? noServer(cause) : cause;
    // Without this report, the status would call backups safe that have never been restored.
    if (isRelightError(error) && error.code !== "CANCELLED") {
      const at = (await repository.store.now()).toISOString();
      const attempts = request.streams.map((stream) => ({ stream, at, count: 0, failure: failureOf(error) }));
      await reportOf(repository, "drill-attempts", { attempts }).catch(ignoring());
    }
    throw error;
  });
  if (!passed)
    throw new RelightError("RESTORE_MISMATCH", "the restore test failed", {
      hint: "Show the details: relight drill restore",
    });
  const sample = chosen.length < entries.length ? "a sample of " : "";
  if (sample) onSample?.();
  const result = `passed; restored ${sample}${chosen.length} of ${countText(entries.length, "stream")} into nats-server ${serverVersion}`;
  const partial = partialText(streams);
  return partial ? `${result}; ${partial}` : result;
}

/** What pip and Go have said helps nobody who has just begun. */
function noServer(cause: RelightError): RelightError {
  const server = ["nats-server", cause.context.wanted].filter(Boolean).join(" ");
  return new RelightError(
    "SERVER_NOT_FOUND",
    `drills require ${server}, which was not found on this host and could not be downloaded`,
    {
      cause,
      context: cause.context,
      hint: "Add nats-server to PATH. Copy the binary from one of your servers, or download it from https://github.com/nats-io/nats-server/releases",
    },
  );
}
