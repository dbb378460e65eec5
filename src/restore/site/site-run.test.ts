import assert from "node:assert/strict";
import { decisionTable } from "../../../test/support/decision-table.ts";
import { letTimePass, MergeScene } from "../../../test/support/memory-jetstream/merge-scene.ts";
import type { SiteAccess } from "../../jetstream/accounts/site-access.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { recordRestore, restoredState } from "../../repository/restores/restore-records.ts";
import type { Verdict } from "../../source/evaluate-stream.ts";
import { type RestoreSiteOptions, SiteRun } from "./site-run.ts";
import { readSiteStreams } from "./site-streams.ts";

interface Scenario {
  /** How the stream on the server differs from its backup, which has ten messages. */
  readonly change?: (scene: MergeScene) => void;
  /** How long after the stream's creation the interrupted run began, in ms. */
  readonly interruptedAfter?: number;
  /** When a restore recorded a stream with this creation time. */
  readonly recorded?: "before the backup" | "after the backup";
  readonly isCreatedByRun?: boolean;
  readonly config?: Partial<StreamConfig>;
  readonly version?: string;
}

const created = new Date(Date.now() + 3_600_000).toISOString();

async function judge(scenario: Scenario): Promise<Verdict> {
  const { change, interruptedAfter, recorded, isCreatedByRun, config, version } = scenario;
  const scene = new MergeScene(config, version);
  const { repository } = scene;
  const record = async (): Promise<void> => {
    const after = { ...restoredState(scene.stream.info()), created };
    await recordRestore(repository, {
      account: "APP",
      stream: "ORDERS",
      action: "create",
      backups: [],
      returned: 0,
      after,
    });
    await letTimePass();
  };
  scene.publish(10);
  if (recorded === "before the backup") await record();
  const backup = { states: [{ entry: await scene.backUp() }], accounts: [] };
  if (recorded === "after the backup") await record();
  change?.(scene);
  scene.stream.created = created;
  const continues =
    interruptedAfter === undefined ? undefined : new Date(Date.parse(created) + interruptedAfter).toISOString();
  const options = { repository, backup, choices: { ifExists: "fail" }, continues } as unknown as RestoreSiteOptions;
  const run = new SiteRun({ link: () => ({}) } as unknown as SiteAccess, options);
  await run.readRecords();
  const streams = await readSiteStreams(options.backup, {
    placeOf: (account) => ({ account, name: account }),
    sourceOf: (state) => run.sourceOf(state),
  });
  const [stream = assert.fail()] = streams.values();
  return await run.judge(scene.server.session, stream, scene.stream.info(), isCreatedByRun ? created : undefined);
}

const republish = (scene: MergeScene): void => {
  scene.recreate();
  scene.publish(10);
};
const purge = ({ stream }: MergeScene): void => stream.purge();
const dropLast = ({ stream }: MergeScene): void => stream.remove(stream.lastSequence--);
const republishedInMemory = { change: republish, config: { storage: "memory" }, isCreatedByRun: true } as const;

decisionTable("a stream that a site restore finds on the server", judge, {
  "is restored if it has the messages of the backup": [{}, "back"],
  "is still restored after an interrupted run": [{ interruptedAfter: 0 }, "back"],
  "is partial if it ends early": [{ change: dropLast }, "partial"],
  "is another stream if its messages differ": [{ change: republish }, "other"],
  "is partial if the interrupted run may have created it": [{ change: republish, interruptedAfter: 2_000 }, "partial"],
  "is another stream if it is older than that run": [{ change: republish, interruptedAfter: 2_001 }, "other"],
});

decisionTable("a stream without a message to compare", judge, {
  "is another stream": [{ change: purge }, "other"],
  "is unproven if the interrupted run may have created it": [{ change: purge, interruptedAfter: 0 }, "unproven"],
  "is restored if this run created it": [{ change: purge, isCreatedByRun: true }, "back"],
  "is restored if a restore has recorded it": [{ change: purge, recorded: "after the backup" }, "back"],
  "is another stream if that record precedes the backup": [{ change: purge, recorded: "before the backup" }, "other"],
});

decisionTable("messages with new timestamps", judge, {
  "are expected in memory if the server needs them republished": [
    { ...republishedInMemory, version: "2.14.0" },
    "back",
  ],
  "are not expected if the server restores memory streams": [republishedInMemory, "other"],
  "are not expected in a file stream": [{ change: republish, isCreatedByRun: true, version: "2.14.0" }, "other"],
});
