import { useEffect, useState } from "preact/hooks";
import { countText } from "../../../text/text.ts";
import type { ClusterAdvice, ClusterDocument, ClusterPicture, JobDocument, RecoverOrder } from "../../server/api.ts";
import { jobs } from "../live.ts";
import { Command } from "../parts/command.tsx";
import { Confirmation } from "../parts/confirmation.tsx";
import { Mark, Pending, TroubleNote } from "../parts/mark.tsx";
import { NotAllowed } from "../parts/not-allowed.tsx";
import { JobProgress, Steps } from "../parts/steps.tsx";
import { choose, place } from "../place.ts";
import { callApi } from "../server.ts";
import { inOwnZone } from "../texts.ts";
import { useDocument } from "../use-document.ts";
import { Findings } from "./findings.tsx";
import { ReplicaTable } from "./replica-table.tsx";
import { ServerTable } from "./server-table.tsx";

const duration = "This takes about 15 s …";

export function ClusterPage({ mayRecover }: { readonly mayRecover: boolean }) {
  // A probe takes its time, so there is another one only when somebody asks, or has recovered the cluster.
  const [looks, setLooks] = useState(0);
  const { query } = place.value;
  const job = query.get("job");
  const gone = (query.get("gone") ?? "").split(",").filter((name) => name !== "");
  const wanted = new URLSearchParams(gone.map((name) => ["gone", name]));
  const { document, trouble, isLoading } = useDocument<ClusterDocument>(`cluster?${wanted}`, looks);
  const state = jobs.value.get(job ?? "")?.state;
  useEffect(() => {
    if (state !== "done") return;
    choose({ gone: null });
    setLooks((last) => last + 1);
  }, [state]);
  // While the plan for other servers is made, what was seen of them stays.
  const [last, setLast] = useState(document);
  if (document && document !== last) setLast(document);
  const picture = useDocument<ClusterPicture>("cluster-picture", 0).document;
  const shown: (ClusterPicture & Partial<ClusterDocument>) | undefined = document ?? last ?? picture;
  const again = (
    <button type="button" disabled={isLoading} onClick={() => setLooks(looks + 1)}>
      Refresh
    </button>
  );
  if (!shown) {
    return (
      <>
        <Pending trouble={trouble} title="Failed to check the cluster." text="Checking the cluster …" />
        {trouble && <p class="headline">{again}</p>}
      </>
    );
  }
  const { summary, findings = [], servers, streams = [] } = shown;
  const healthy = servers.filter((server) => server.state === "safe").length;
  const isWhole = healthy === servers.length && healthy > 0;
  // Healthy servers can hold streams that are in danger.
  const worst = [...findings.map(({ severity }) => severity), ...streams.map((one) => one.state)].find(
    (one) => one !== "safe",
  );
  const setGone = (name: string, isGone: boolean): void =>
    choose({ gone: [...gone.filter((one) => one !== name), ...(isGone ? [name] : [])].join(",") });
  return (
    <>
      <div class="title-bar">
        <div>
          <h1 id="title">
            <Mark state={isWhole ? (worst ?? "safe") : "wrong"} />
            {describeServers(healthy, servers.length)}
            {isWhole && worst && " Some findings need your attention."}
          </h1>
          <p role="status" class="soft">
            {isLoading && (last ? `Refreshing. ${duration}` : "")}
          </p>
        </div>
        {again}
      </div>
      {job && <JobProgress id={job} />}
      <TroubleNote trouble={trouble} />
      {streams.length > 0 && (
        <div class="card">
          <h2>Replicas</h2>
          <ReplicaTable picture={shown} />
        </div>
      )}
      <section class="card flow" aria-labelledby="plan">
        <h2 id="plan">Next step</h2>
        {document && !isLoading ? (
          <RecoveryPlan cluster={document} mayRecover={mayRecover} isRunning={state === "running"} />
        ) : (
          <p class="soft">{trouble ? summary : `Checking the cluster and creating a plan. ${duration}`}</p>
        )}
        {servers
          .filter(({ name, state }) => state !== "safe" || gone.includes(name))
          .map(({ name }) => (
            <p key={name}>
              <label>
                <input
                  type="checkbox"
                  checked={gone.includes(name)}
                  onChange={({ currentTarget }) => setGone(name, currentTarget.checked)}
                />
                Treat {name} as permanently lost
              </label>
            </p>
          ))}
      </section>
      {findings.length > 0 && (
        <details class="card" open={isWhole && worst !== undefined}>
          <summary>{countText(findings.length, "finding")}</summary>
          <Findings findings={findings} />
        </details>
      )}
      <details class="card" open={streams.length === 0}>
        <summary>{countText(servers.length, "server")}</summary>
        <ServerTable servers={servers} />
      </details>
    </>
  );
}

function describeServers(healthy: number, total: number): string {
  const unhealthy = total - healthy;
  if (unhealthy > 0 || total === 0)
    return `${unhealthy} of ${total} servers ${unhealthy === 1 ? "is" : "are"} unhealthy.`;
  return total === 1 ? "The server is healthy." : `All ${total} servers are healthy.`;
}

interface Props {
  readonly cluster: ClusterDocument;
  readonly mayRecover: boolean;
  readonly isRunning: boolean;
}

/** What would make the cluster whole again. */
function RecoveryPlan({ cluster: { summary, advice, steps, command, plan, confirm }, mayRecover, isRunning }: Props) {
  const begin = async (typed: readonly string[]): Promise<void> => {
    const order: RecoverOrder = { plan: plan ?? "", confirm: typed };
    const { id } = await callApi<JobDocument>("recover", { method: "POST", body: order });
    choose({ job: id });
    scrollTo(0, 0);
  };
  return (
    <>
      {advice ? <NextStep advice={advice} /> : <p>{inOwnZone(summary)}</p>}
      {/* Nobody should agree to steps that are folded away. */}
      {plan !== null && <Steps steps={steps} />}
      {plan === null && steps.length > 0 && (
        <details>
          <summary>Plan details</summary>
          <Steps steps={steps} />
        </details>
      )}
      {plan !== null && (
        <>
          {!mayRecover && <NotAllowed action="Cluster recovery" change="recover" />}
          {mayRecover && !isRunning && (
            <Confirmation key={plan} words={confirm} action="Recover the cluster" onConfirm={begin}>
              <p>Some steps cannot be undone. Do not restart removed servers with their old disks.</p>
            </Confirmation>
          )}
          <p>On the command line:</p>
          <Command text={command} />
        </>
      )}
      {advice?.otherwise && (
        <>
          <p>{advice.otherwise.text}:</p>
          <Command text={advice.otherwise.command} />
        </>
      )}
    </>
  );
}

function NextStep({ advice: { cause, losses, steps, work } }: { readonly advice: ClusterAdvice }) {
  return (
    <>
      <p>
        <strong>{inOwnZone(cause)}.</strong> {inOwnZone(losses.join(" "))}
      </p>
      {steps.length > 0 && <Steps steps={steps.map((text) => ({ text, state: "planned", note: "" }))} />}
      {work && <p>{work}</p>}
    </>
  );
}
