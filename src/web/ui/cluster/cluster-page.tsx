import { countText } from "../../../text/text.ts";
import type { ClusterPicture, ServerRow } from "../../server/api.ts";
import { isStale } from "../freshness.ts";
import { Mark, Pending, TroubleNote } from "../parts/mark.tsx";
import { useJobs } from "../parts/running-job.tsx";
import { JobProgress } from "../parts/steps.tsx";
import { place } from "../place.ts";
import { Findings } from "./findings.tsx";
import { RecoveryPlan } from "./recovery-plan.tsx";
import { ReplicaTable } from "./replica-table.tsx";
import { ServerTable } from "./server-table.tsx";
import { useClusterPicture, useClusterPlan, useLostServers } from "./use-cluster.ts";

const duration = "This takes about 15 s …";

export function ClusterPage({ mayRecover }: { readonly mayRecover: boolean }) {
  const { query } = place.value;
  const job = query.get("job");
  const jobs = useJobs();
  const picture = useClusterPicture();
  const { gone, setGone } = useLostServers(jobs, picture.document);
  // Only one job runs at a time, so a colleague's job rules out a recovery too.
  const isBusy = Boolean(jobs?.running);
  const { document, trouble, isLoading, refresh, renew } = useClusterPlan(gone, picture.document?.revision, isBusy);
  const shown: ClusterPicture | undefined = picture.document ?? document;
  if (!shown) {
    return <Pending trouble={picture.trouble} title="Failed to check the cluster." text="Checking the cluster …" />;
  }
  const { servers, streams = [] } = shown;
  // A plan stays on screen during its refresh, unless a server has failed or returned since.
  const isOvertaken = document && (isLoading || trouble) && failedNames(document.servers) !== failedNames(servers);
  const current = isOvertaken ? undefined : document;
  const findings = current?.findings ?? [];
  // A refresh is retried automatically, and the notice above the page reports a lost contact.
  const failure = [picture.trouble, trouble].find((error) => error?.code !== undefined || error?.status === 504);
  const healthy = servers.filter((server) => server.state === "safe").length;
  const isWhole = healthy === servers.length && healthy > 0;
  // Healthy servers can hold streams that are in danger.
  const worst = [...findings.map(({ severity }) => severity), ...streams.map((one) => one.state)].find(
    (one) => one !== "safe",
  );
  return (
    <>
      <div class="title-bar">
        <div>
          <h1 id="title">
            <Mark state={isWhole ? (worst ?? "safe") : "wrong"} />
            {isWhole && isStale.value ? "The cluster status is unknown." : describeServers(healthy, servers.length)}
            {isWhole && worst && " Some findings need your attention."}
          </h1>
        </div>
        <button type="button" disabled={isLoading || isBusy} onClick={refresh}>
          {isLoading && current ? "Refreshing the plan …" : "Refresh the plan"}
        </button>
      </div>
      {job && <JobProgress id={job} />}
      <TroubleNote trouble={failure} />
      {streams.length > 0 && (
        <div class="card">
          <h2>Replicas</h2>
          <ReplicaTable picture={shown} />
        </div>
      )}
      <section class="card flow" aria-labelledby="plan">
        <h2 id="plan">Next step</h2>
        {isBusy && <p class="soft">The next step will be shown when the running job has ended.</p>}
        {current && <RecoveryPlan cluster={current} mayRecover={mayRecover} onRenew={renew} />}
        {!isBusy && !current && (
          <p class="soft">
            {trouble ? "No plan is available." : `Checking the cluster and creating a plan. ${duration}`}
          </p>
        )}
        {/* A name from the address needs its checkbox even if the cluster does not know it. */}
        {[...new Set([...servers.filter(({ state }) => state !== "safe").map(({ name }) => name), ...gone])]
          .sort()
          .map((name) => (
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

const failedNames = (servers: readonly ServerRow[]): string =>
  servers
    .flatMap(({ name, state }) => (state === "wrong" ? [name] : []))
    .sort()
    .join();

function describeServers(healthy: number, total: number): string {
  const unhealthy = total - healthy;
  if (unhealthy > 0 || total === 0)
    return `${unhealthy} of ${total} servers ${unhealthy === 1 ? "is" : "are"} unhealthy.`;
  return total === 1 ? "The server is healthy." : `All ${total} servers are healthy.`;
}
