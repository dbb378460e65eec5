import { ignoring } from "../../../errors.ts";
import { shellCommand } from "../../../hints/shell-command.ts";
import type { StreamInfo } from "../../../jetstream/api-types.ts";
import { awaitQuorum, mergeWait, replicasBehind } from "../../../restore/plan/replicas-behind.ts";
import { accountOf, ask, type StepContext } from "./step-context.ts";

/**
 * Gives a mirror or a stream with sources a new leader, once its new replicas have caught up. Only that makes it copy
 * again where adding them has stopped it. Returns the evidence. Never throws.
 */
export async function wakeCopy(context: StepContext, { config: { name }, state }: StreamInfo): Promise<string> {
  const { api } = accountOf(context);
  const stepDown = async (): Promise<string | undefined> => {
    await awaitQuorum(api, name, mergeWait(state.bytes), context);
    const behind = await replicasBehind(api, name, mergeWait(state.bytes), context);
    return behind === undefined ? await ask(api, `STREAM.LEADER.STEPDOWN.${name}`) : undefined;
  };
  const answer = await stepDown().catch(ignoring());
  if (answer) return `${answer}: a copy may stop when it gets replicas, and a new leader goes on`;
  const command = shellCommand`nats stream cluster step-down ${name}`;
  const warning = `${name} may have stopped copying. Once its replicas are current, run: ${command}`;
  context.say(warning);
  return warning;
}
