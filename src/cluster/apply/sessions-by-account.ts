import type { Session } from "../../jetstream/session.ts";
import type { PlanStep } from "../plan/cluster-plan.ts";
import { byAccount, nameless } from "../state/by-account.ts";
import type { Probe } from "../state/cluster-state.ts";
import type { RecoveryRequest } from "./recovery-request.ts";

type Sessions = Pick<RecoveryRequest, "account" | "others">;

/** The session of each account, by the account names that a probe found. Sessions of unnamed accounts are not used. */
export function sessionsByAccount(probe: Probe, sessions: Sessions): ReadonlyMap<string, Session> {
  return new Map([...byAccount(probe, sessions)].filter(([name]) => name !== nameless));
}

/** The session that a step needs. A step for the whole cluster can use any. */
export function sessionOf({ target }: PlanStep, probe: Probe, sessions: Sessions): Session | undefined {
  if (target.account === null) return sessions.account;
  return sessionsByAccount(probe, sessions).get(target.account);
}
