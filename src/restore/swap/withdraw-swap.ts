import type { StreamConfig } from "../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import type { EventContext } from "../../system/context.ts";
import type { SwapJournal } from "../journal/swap-journal.ts";
import { type Findings, joinFindings } from "../plan/fault.ts";
import type { StreamRestoreEvent } from "../plan/restore-plan.ts";
import { releaseOrigins } from "./keep-at-origins.ts";
import { resumeMirrorOfQueue } from "./pause-mirror.ts";
import { releaseHeld } from "./workers.ts";

/** Ends a killed swap that has neither blocked nor saved its stream. Throws what the API and the journal throw. */
export async function withdrawSwap(
  context: EventContext<StreamRestoreEvent>,
  api: JetStreamApi,
  journal: SwapJournal,
  config: StreamConfig,
  options: { readonly endsKeeping?: boolean } = {},
): Promise<Findings> {
  const notes = [...(await releaseOrigins(context, api, config)), ...(await resumeMirrorOfQueue(api, config))];
  const ofWorkers = await releaseHeld(context, api, config.name, options);
  await journal.end(config.name);
  return joinFindings([ofWorkers, { notes }]);
}
