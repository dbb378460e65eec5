import type { ClusterDocument, JobDocument, RecoverOrder } from "../../server/api.ts";
import { Command } from "../parts/command.tsx";
import { Confirmation } from "../parts/confirmation.tsx";
import { Steps } from "../parts/steps.tsx";
import { choose } from "../place.ts";
import { ask } from "../server.ts";

interface Props {
  readonly cluster: ClusterDocument;
  readonly mayRecover: boolean;
}

/** What would make the cluster whole again. */
export function RecoveryPlan({ cluster: { summary, steps, command, plan, confirm }, mayRecover }: Props) {
  const begin = async (typed: readonly string[]): Promise<void> => {
    const order: RecoverOrder = { plan: plan ?? "", confirm: typed };
    const { id } = await ask<JobDocument>("recover", { method: "POST", body: order });
    choose({ job: id });
    scrollTo(0, 0);
  };
  return (
    <>
      <p>{summary}</p>
      <Steps steps={steps} />
      {plan !== null && (
        <>
          {mayRecover && (
            <Confirmation key={plan} words={confirm} action="Recover the cluster" onConfirm={begin}>
              <p>Some steps cannot be undone. Servers that are given up must not come back with their old disks.</p>
            </Confirmation>
          )}
          <p>On the command line:</p>
          <Command text={command} />
        </>
      )}
    </>
  );
}
