import { factsOfState } from "../../formats/directory/archive-facts.ts";
import type { ServerVersion } from "../../jetstream/server-version.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { unlimitedAccount } from "../../restore/plan/account-limits.ts";
import { messageRoute } from "../../restore/plan/plan-by-message.ts";
import { entryOutliner, messageOutliner, type Outliner } from "../outliner.ts";

export type MessageRoute = ReturnType<typeof messageRoute>;

/** How the drill's server gets a stream in memory whose archive it cannot restore; undefined for all others. Pure. */
export function drillRoute({ config, live, state, consumers }: StreamRecord, version: ServerVersion): MessageRoute {
  const target = { version, clustered: false, account: unlimitedAccount, streams: [], missing: [], maxPayload: 0 };
  const positions = consumers.map(({ name, config, delivered, ack_floor, num_ack_pending: pending }) => ({
    name,
    config,
    state: { delivered, ack_floor, pending },
  }));
  return messageRoute({ facts: factsOfState({ ...state, messages: live.count }, positions) }, config, target);
}

/** Outlines all that a route keeps of the messages. */
export const outlinerFor = (route: MessageRoute): Outliner =>
  route
    ? messageOutliner({ runLength: 1_000, withTimes: route === "through-mirror", withNatsHeaders: false })
    : entryOutliner();
