import { ExitCode } from "../errors.ts";
import { accountName } from "../jetstream/accounts/account-name.ts";
import type { Repository } from "../repository/repository.ts";
import { selectBackups } from "../restore/choose/choose-backups.ts";
import { isWrite } from "../restore/plan/keys-plan.ts";
import { findKeyVersions } from "../restore/versions/find-key-versions.ts";
import type { StreamState } from "../source/stream-state.ts";
import type { UndoWithVersions } from "./output/key-versions-report.ts";
import type { UndoneStream } from "./output/undo-report.ts";
import type { SessionContext } from "./run-command.ts";

/**
 * Completes an undo with `--key` and without `--at`. Only the operator knows which value of an overwritten key is right,
 * so the result lists the candidates and has exit code 3. Throws the errors of the store and the API.
 */
export async function withKeyVersions(
  context: SessionContext,
  repository: Repository,
  undone: UndoneStream,
  patterns: readonly string[],
  typedStream: string,
): Promise<UndoWithVersions> {
  const { session } = context;
  const plan = undone.results[0]?.plan;
  if (!plan?.keys || plan.config.mirror) return undone;
  const { kind, keys, newer } = plan.keys;
  // Older backups may have a key that neither the last backup nor the bucket has.
  const isUnmatched = plan.refusals.length > 0 && plan.refusals.every(({ code }) => code === "no-match");
  if (undone.exitCode !== ExitCode.ok && !isUnmatched) return undone;
  const written = new Set(keys.filter(isWrite).map(({ key }) => key));
  const hasLoss = undone.accidents.length > 0;
  const isSettled = hasLoss ? written.size > 0 || newer === 0 : written.size > 0 && newer === 0;
  if (isSettled && !isUnmatched) return undone;

  const account = await accountName(session.api);
  const { states } = await selectBackups(repository, {
    purpose: "undo",
    snapshot: "latest",
    streams: [typedStream],
    account,
  });
  const { entry: last } = states[0] as StreamState;
  const excluded = isUnmatched ? new Set<string>() : written;
  const versions = await findKeyVersions(context, session, repository, { last, kind, patterns, excluded });
  const hasCandidates = versions.keys.some(({ earlier }) => earlier.length > 0);
  if (isUnmatched && !hasCandidates) return undone;
  const isComplete = !versions.hasMoreKeys && !versions.hasUnreadable && versions.searchedSince === undefined;
  const isUnchanged = isComplete && versions.keys.every((history) => history.isUnchanged);
  return {
    ...undone,
    nextTry: undefined,
    versions: { ...versions, stream: last.stream, kind },
    exitCode: isUnchanged ? ExitCode.ok : ExitCode.incomplete,
  };
}
