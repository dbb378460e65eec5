import { isRelightError, RelightError } from "../../../errors.ts";
import { ApiErrorCode } from "../../../jetstream/api-error-codes.ts";
import { type Patience, retry } from "../../../system/until.ts";
import { pingServers } from "../../observe/ask-servers.ts";
import { isUnknown } from "../../state/known.ts";
import {
  accountOf,
  type CarriedOut,
  outdatedStepError,
  type StepContext,
  sendStepRequest,
  streamOf,
  systemApi,
} from "./step-context.ts";

/** The meta group may be busy with another change of its members. */
const busyRetry: Patience = { withinMs: 5_000, everyMs: 1_000 };
/** How much later than the first one a server may answer a ping, in ms. */
const pingMs = 700;

const apiErrorCode = (error: unknown): unknown =>
  isRelightError(error, "API_ERROR") ? error.context.errCode : undefined;

/**
 * Removes a server from the meta group. It uses the peer id where the version allows it, since the leader does not know
 * the names of servers that it has not heard from since its start. It first checks again that the server does not
 * respond: the operator may have taken an hour to confirm.
 */
export async function executeServerRemoval(context: StepContext): Promise<CarriedOut> {
  const { server, peer } = context.step.target;
  if (server === null || peer === null)
    throw new RelightError("INTERNAL", `step ${context.step.id} does not specify a server`);
  const pingResponses = await pingServers(context.system, { longestMs: pingMs });
  if (isUnknown(pingResponses)) throw outdatedStepError("the servers stopped responding to system account requests");
  if (pingResponses.some((answer) => answer.server.name === server))
    throw outdatedStepError(`cannot remove ${server}: the server is still responding`);
  const body = context.view.rules.removesByPeerId ? { peer: "", peer_id: peer } : { peer: server };
  const isBusy = (error: unknown): boolean => apiErrorCode(error) === ApiErrorCode.memberChangeInProgress;
  try {
    const answer = await retry(
      context,
      busyRetry,
      () => sendStepRequest(systemApi(context), "SERVER.REMOVE", body),
      isBusy,
    );
    return { evidence: [`${server} did not respond to a ping (responding servers: ${pingResponses.length})`, answer] };
  } catch (error) {
    // An earlier request took effect although it was not answered.
    if (apiErrorCode(error) === ApiErrorCode.notAMember)
      return { evidence: [`${server} is no longer a member of the meta group`] };
    throw error;
  }
}

/**
 * Removes a peer from one stream's group. If no server can replace it, older servers return an error but still remove
 * it.
 */
export async function removePeer(context: StepContext): Promise<CarriedOut> {
  const { server, peer } = context.step.target;
  const { api } = accountOf(context);
  try {
    return {
      evidence: [await sendStepRequest(api, `STREAM.PEER.REMOVE.${streamOf(context)}`, { peer: server ?? peer })],
    };
  } catch (error) {
    const wasDroppedAnyway =
      apiErrorCode(error) === ApiErrorCode.peerRemapFailed && context.view.rules.streamPeerRemoveDropsAnyway;
    const needsReplacement = context.step.verify.done !== "peer-dropped";
    if (!wasDroppedAnyway || needsReplacement) throw error;
    return { evidence: ["no replacement server is available yet"] };
  }
}

/** Moves everything off a running server (2.15). */
export async function evacuate(context: StepContext): Promise<CarriedOut> {
  const { peer } = context.step.target;
  return { evidence: [await sendStepRequest(systemApi(context), "SERVER.EVACUATE", { peer: "", peer_id: peer })] };
}

/**
 * Lowers the quorum of a meta group without a leader (2.15). Each server that gets the request answers for itself.
 * Throws API_ERROR with their answers if none of them did it.
 */
export async function rescueMeta({ system, step }: StepContext): Promise<CarriedOut> {
  const { quorumNeeded } = step.arguments;
  if (quorumNeeded === null) throw new RelightError("INTERNAL", `step ${step.id} does not specify a quorum size`);
  const responses: string[] = [];
  let acceptedCount = 0;
  const body = JSON.stringify({ quorum_needed: quorumNeeded });
  const replies = await system.requestMany("$JS.API.META.RESCUE", body, { strategy: "timer", maxWait: 2_000 });
  for await (const reply of replies) {
    const answer = reply.json<{ server?: string; new_quorum?: number; error?: { description?: string } }>();
    if (answer.error)
      responses.push(`a server rejected the quorum rescue request: ${answer.error.description ?? "no reason given"}`);
    else {
      acceptedCount++;
      responses.push(`${answer.server} lowered its quorum to ${answer.new_quorum}`);
    }
  }
  if (acceptedCount > 0) return { evidence: responses };
  throw new RelightError("API_ERROR", responses.join("; ") || "no server responded to the quorum rescue request");
}
