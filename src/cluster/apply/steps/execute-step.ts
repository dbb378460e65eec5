import { isRelightError, RelightError } from "../../../errors.ts";
import { versionRules } from "../../../jetstream/version-rules.ts";
import { configuredOrigins } from "../../../restore/plan/copying-rules.ts";
import type { StepKind } from "../../plan/cluster-plan.ts";
import { backUpFirst, salvage } from "./back-up.ts";
import { evacuate, executeServerRemoval, removePeer, rescueMeta } from "./change-members.ts";
import { deleteStub } from "./delete-stub.ts";
import { moveStream } from "./move-stream.ts";
import { restoreConsumers } from "./restore-consumers.ts";
import { restoreLost } from "./restore-lost.ts";
import { settleConsumers } from "./settle-consumers.ts";
import { accountOf, type CarriedOut, type StepContext, sendStepRequest, streamOf, systemApi } from "./step-context.ts";
import { wakeCopy } from "./wake-copy.ts";

type StepHandler = (context: StepContext) => Promise<CarriedOut>;

const handlers: Readonly<Record<Exclude<StepKind, "wait" | "ask" | "add-node">, StepHandler>> = {
  "back-up-first": backUpFirst,
  salvage,
  "peer-remove": (context) =>
    context.step.target.stream === null ? executeServerRemoval(context) : removePeer(context),
  "scale-down": scale,
  "scale-up": scale,
  "step-down": stepDown,
  move: moveStream,
  "cancel-move": cancelMove,
  evacuate,
  "meta-rescue": rescueMeta,
  "delete-stub": deleteStub,
  restore: restoreLost,
  "restore-consumers": restoreConsumers,
};

/**
 * Carries out a step once. The next probes show whether it took effect. Throws the server's error if the step is
 * refused.
 */
export function executeStep(context: StepContext): Promise<CarriedOut> {
  const { kind, id } = context.step;
  if (kind === "wait" || kind === "ask" || kind === "add-node") {
    throw new RelightError("INTERNAL", `step ${id} cannot be run automatically`);
  }
  return handlers[kind](context);
}

/** Changes a stream's number of replicas. Keeps the rest of its present configuration. */
export async function scale(context: StepContext): Promise<CarriedOut> {
  const { api } = accountOf(context);
  const stream = streamOf(context);
  const { replicas } = context.step.arguments;
  if (replicas === null) throw new RelightError("INTERNAL", `step ${context.step.id} does not specify a replica count`);
  const info = await api.streamInfo(stream);
  const { config } = info;
  const previousReplicas = config.num_replicas ?? 1;
  const scaledConfig = { ...config, num_replicas: replicas };
  const answer = await sendStepRequest(api, `STREAM.UPDATE.${stream}`, scaledConfig);
  // On some versions, scaling up from one replica silently stops the stream's mirror or sources.
  const mayStallCopying =
    previousReplicas === 1 &&
    replicas > 1 &&
    configuredOrigins(config).length > 0 &&
    versionRules(api.hostVersion).scaleUpStopsCopies;
  const restart = mayStallCopying ? await wakeCopy(context, info) : undefined;
  const hasNewConsumerGroups = previousReplicas === 1 && replicas > 1 && info.state.consumer_count > 0;
  const settled = hasNewConsumerGroups ? await settleConsumers(context, { ...info, config: scaledConfig }) : undefined;
  const followUps = [restart, settled].filter((result) => result !== undefined);
  const checks = followUps.flatMap((result) => result.checks ?? []);
  return {
    evidence: [`previous num_replicas: ${previousReplicas}`, answer, ...followUps.flatMap(({ evidence }) => evidence)],
    ...(checks.length > 0 && { checks }),
  };
}

/**
 * Makes a stream's or a consumer's group elect a new leader. A missing leader is no error: it is the reason for the
 * step.
 */
export async function stepDown(context: StepContext): Promise<CarriedOut> {
  const { api } = accountOf(context);
  const stream = streamOf(context);
  const { consumer } = context.step.target;
  const { preferred } = context.step.arguments;
  const subject =
    consumer === null ? `STREAM.LEADER.STEPDOWN.${stream}` : `CONSUMER.LEADER.STEPDOWN.${stream}.${consumer}`;
  try {
    return {
      evidence: [await sendStepRequest(api, subject, preferred === null ? undefined : { placement: { preferred } })],
    };
  } catch (error) {
    if (isRelightError(error, "STREAM_OFFLINE", "JETSTREAM_UNAVAILABLE")) {
      return { evidence: [`step-down skipped (no leader): ${error.message}`] };
    }
    throw error;
  }
}

async function cancelMove(context: StepContext): Promise<CarriedOut> {
  const { account } = context.step.target;
  return {
    evidence: [await sendStepRequest(systemApi(context), `ACCOUNT.STREAM.CANCEL_MOVE.${account}.${streamOf(context)}`)],
  };
}
