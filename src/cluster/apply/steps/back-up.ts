import { withUnarchived } from "../../../archive/prove-archive.ts";
import { backupStream } from "../../../backup/stream/backup-stream.ts";
import type { Manifest } from "../../../formats/directory/manifest.ts";
import { countText } from "../../../text/text.ts";
import { consumersOf } from "../find-backups.ts";
import { salvageStream } from "../salvage-stream.ts";
import { accountOf, type CarriedOut, type StepContext, stepBackupPath, streamOf } from "./step-context.ts";

/** Backs up a stream before a step that it may not survive. Throws what the backup throws. */
export async function backUpFirst(context: StepContext): Promise<CarriedOut> {
  const stream = streamOf(context);
  const directory = stepBackupPath(context);
  const { manifest } = await backupStream(accountOf(context), {
    // While the meta group has no leader, consumers cannot be listed. A backup without the list is better than none.
    unlistedConsumers: true,
    stream,
    directory,
    tool: context.tool,
    signal: context.signal,
    onEvent: (event) => {
      if (event.kind === "progress") context.say(`saved ${countText(event.messages, "message")}`);
    },
  });
  return describeNewBackup(context, directory, manifest);
}

/** Saves the messages that a stream without a leader still delivers. Throws what the salvage throws. */
export async function salvage(context: StepContext): Promise<CarriedOut> {
  const directory = stepBackupPath(context);
  const manifest = await salvageStream(accountOf(context), {
    stream: streamOf(context),
    directory,
    lastSeq: context.step.arguments.lastSeq,
    tool: context.tool,
    signal: context.signal,
    onMessages: (messages) => context.say(`saved ${countText(messages, "message")}`),
  });
  return describeNewBackup(context, directory, manifest);
}

function describeNewBackup({ step }: StepContext, path: string, manifest: Manifest): CarriedOut {
  const { content, times, created } = manifest;
  const { messages, streamLastSequence: lastSeq } = content;
  return {
    evidence: [`saved and verified ${countText(messages, "message")} (last sequence ${lastSeq}) in ${path}`],
    backups: [
      {
        account: step.target.account,
        stream: step.target.stream ?? "",
        path,
        created: created ?? null,
        takenAt: times.started,
        lastSeq,
        messages,
        consumers: consumersOf(withUnarchived(manifest.content, manifest)),
        settings: null,
        proven: true,
        isOfThisRun: true,
      },
    ],
  };
}
