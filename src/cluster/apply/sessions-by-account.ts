import type { Session } from "../../jetstream/session.ts";
import type { PlanStep } from "../plan/cluster-plan.ts";
import { byAccount, nameless } from "../state/by-account.ts";
import type { Sample } from "../state/cluster-state.ts";
import type { RecoveryRequest } from "./recovery-request.ts";

type Sessions = Pick<RecoveryRequest, "account" | "others">;

/** The session of each account, by the account names that a look found. Sessions of unnamed accounts are not used. */
export function sessionsByAccount(sample: Sample, sessions: Sessions): ReadonlyMap<string, Session> {
  return new Map([...byAccount(sample, sessions)].filter(([name]) => name !== nameless));
}

/** The session that a step needs. A step for the whole cluster can use any. */
export function sessionOf({ target }: PlanStep, sample: Sample, sessions: Sessions): Session | undefined {
  if (target.account === null) return sessions.account;
  return sessionsByAccount(sample, sessions).get(target.account);
}
