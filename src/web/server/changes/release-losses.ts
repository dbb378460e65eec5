import { RelightError } from "../../../errors.ts";
import { shellCommand } from "../../../hints/shell-command.ts";
import { streamsToRelease } from "../../../maintenance/overview/lost-streams.ts";
import { releaseStreams } from "../../../maintenance/release/release-stream.ts";
import type { Repository } from "../../../repository/repository.ts";
import { countText, shortNameList } from "../../../text/text.ts";
import type { ReleaseOrder } from "../api.ts";
import type { JobOrder } from "./jobs.ts";
import type { Servers } from "./servers.ts";

/** The job of "This was intended". Throws NO_STREAMS, and USAGE if the confirmation does not fit what is lost now. */
export async function releaseJob(
  repository: Repository,
  { tool, repositoryOptions: typed }: Servers,
  { incident, account, stream, confirm }: ReleaseOrder,
): Promise<Omit<JobOrder, "user">> {
  const keys = await streamsToRelease(repository, incident ?? true, incident ? [] : [`${account}/${stream}`]);
  const expected = incident || keys.length > 1 ? countText(keys.length, "stream") : stream;
  if (confirm !== expected) throw new RelightError("USAGE", `type "${expected}" to confirm`);
  return {
    kind: "release",
    what: `Accept data loss in ${shortNameList(keys)}`,
    command: shellCommand`relight release ${incident ? [] : keys} --lost ${incident} ${{ typed }}`,
    steps: [],
    work: async () => {
      await releaseStreams(repository, keys, { tool });
      return "Data loss accepted. Retention can now delete the backups from before the loss.";
    },
  };
}
