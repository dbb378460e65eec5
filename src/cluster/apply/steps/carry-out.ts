import { RelightError } from "../../../errors.ts";
import type { StepKind } from "../../plan/cluster-plan.ts";
import { backUpFirst, salvage } from "./back-up.ts";
import { evacuate, removePeer, removeServer, rescueMeta } from "./change-members.ts";
import { cancelMove, scale, stepDown } from "./change-streams.ts";
import { deleteStub } from "./delete-stub.ts";
import { moveStream } from "./move-stream.ts";
import { restoreLost } from "./restore-lost.ts";
import type { CarriedOut, StepContext } from "./step-context.ts";

type Carrier = (context: StepContext) => Promise<CarriedOut>;

const carriers: Readonly<Record<Exclude<StepKind, "wait" | "ask" | "add-node">, Carrier>> = {
  "back-up-first": backUpFirst,
  salvage,
  "peer-remove": (context) => (context.step.target.stream === null ? removeServer(context) : removePeer(context)),
  "scale-down": scale,
  "scale-up": scale,
  "step-down": stepDown,
  move: moveStream,
  "cancel-move": cancelMove,
  evacuate,
  "meta-rescue": rescueMeta,
  "delete-stub": deleteStub,
  restore: restoreLost,
};

/**
 * Carries out a step once. The next probes show whether it took effect. Throws the server's error if the step is
 * refused.
 */
export function carryOut(context: StepContext): Promise<CarriedOut> {
  const { kind, id } = context.step;
  if (kind === "wait" || kind === "ask" || kind === "add-node") {
    throw new RelightError("INTERNAL", `${id} cannot be carried out by Relight`);
  }
  return carriers[kind](context);
}
