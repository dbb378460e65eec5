import { isRelightError, RelightError } from "../../../errors.ts";
import { accountOf, ask, type CarriedOut, type StepContext, streamOf, systemApi } from "./step-context.ts";

/** Changes a stream's number of replicas. Keeps the rest of its present configuration. */
export async function scale(context: StepContext): Promise<CarriedOut> {
  const { api } = accountOf(context);
  const stream = streamOf(context);
  const { replicas } = context.step.arguments;
  if (replicas === null) throw new RelightError("INTERNAL", `${context.step.id} does not say how many replicas`);
  const { config } = await api.streamInfo(stream);
  const answer = await ask(api, `STREAM.UPDATE.${stream}`, { ...config, num_replicas: replicas });
  return { evidence: [`it had num_replicas ${config.num_replicas ?? 1}`, answer] };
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
    return { evidence: [await ask(api, subject, preferred === null ? undefined : { placement: { preferred } })] };
  } catch (error) {
    if (isRelightError(error, "STREAM_OFFLINE") || isRelightError(error, "JETSTREAM_UNAVAILABLE")) {
      return { evidence: [`there was no leader to step down: ${error.message}`] };
    }
    throw error;
  }
}

export async function cancelMove(context: StepContext): Promise<CarriedOut> {
  const { account } = context.step.target;
  return { evidence: [await ask(systemApi(context), `ACCOUNT.STREAM.CANCEL_MOVE.${account}.${streamOf(context)}`)] };
}
