import { signal } from "@preact/signals";
import { useEffect, useRef, useState } from "preact/hooks";
import type { ClusterDocument, JobsDocument, LiveClusterPicture } from "../../server/api.ts";
import { useFreshness, useIsOlderThan } from "../freshness.ts";
import { choose, place } from "../place.ts";
import { type Loaded, useDocument } from "../use-document.ts";

const pollMs = 1_500;
/** An older probe does not show that the servers are alive. The page's clock adds up to a second. */
const maxProbeAgeMs = 14_000;

/** Whether the open cluster page shows a failed server. The agent raises its alarm only later. */
export const showsFailedServer = signal(false);

/** The latest probe of the cluster. It is polled while the tab is visible. */
export function useClusterPicture(): Loaded<LiveClusterPicture> {
  const [polls, setPolls] = useState(0);
  const picture = useDocument<LiveClusterPicture>("cluster-picture", polls);
  const { document: probe, loadedAt, trouble, isLoading } = picture;
  useEffect(() => {
    if (isLoading) return;
    const timer = setInterval(() => document.hidden || setPolls((count) => count + 1), pollMs);
    return () => clearInterval(timer);
  }, [isLoading]);
  const hasFailedServer = probe?.servers.some(({ state }) => state === "wrong") ?? false;
  useEffect(() => {
    showsFailedServer.value = hasFailedServer;
    return () => {
      showsFailedServer.value = false;
    };
  }, [hasFailedServer]);
  const probedAt = probe && loadedAt && loadedAt - probe.ageMs;
  useFreshness(probedAt, useIsOlderThan(probedAt, maxProbeAgeMs) || trouble !== undefined);
  return picture;
}

interface LostServers {
  readonly gone: readonly string[];
  readonly setGone: (name: string, isGone: boolean) => void;
}

/**
 * The servers that this viewer treats as permanently lost. Anybody's recovery clears the choice, because a replacement
 * may take a lost server's name. The address records the last recovery before the choice (`after`), so this also
 * works for a tab that was hidden or closed while the recovery ran. A recovery on the command line is no job of the
 * web UI, so a name is also cleared once a healthy server has it.
 */
export function useLostServers(jobs: JobsDocument | undefined, picture: LiveClusterPicture | undefined): LostServers {
  const { query } = place.value;
  const gone = (query.get("gone") ?? "").split(",").filter((name) => name !== "");
  const after = query.get("after");
  const lastRecovery = jobs && (jobs.lastRecovery ?? "start");
  useEffect(() => {
    if (gone.length === 0 || lastRecovery === undefined || after === lastRecovery) return;
    // A restart of Relight forgets the recoveries, and is no reason to clear the choice.
    const isRecovered = after !== null && jobs?.lastRecovery !== undefined;
    choose(isRecovered ? { gone: null, after: null } : { after: lastRecovery });
  }, [gone.length, after, lastRecovery]);
  const setGone = (name: string, isGone: boolean): void => {
    const names = [...gone.filter((other) => other !== name), ...(isGone ? [name] : [])];
    choose({ gone: names.join(","), after: names.length > 0 ? (lastRecovery ?? null) : null });
  };
  const returned = picture?.servers.find(({ name, state }) => state === "safe" && gone.includes(name))?.name;
  useEffect(() => {
    if (returned !== undefined) setGone(returned, false);
  }, [returned]);
  return { gone, setGone };
}

interface ClusterPlan extends Loaded<ClusterDocument> {
  readonly refresh: () => void;
  /** Like `refresh`, but withdraws the current plan at once. */
  readonly renew: () => Promise<void>;
}

/**
 * The recovery plan with `gone` treated as permanently lost. It is created again when the cluster's `revision` changes.
 * While a job is running (`isBusy`) there is no plan, and a new one is created afterwards.
 */
export function useClusterPlan(gone: readonly string[], revision: number | undefined, isBusy: boolean): ClusterPlan {
  const [refreshes, setRefreshes] = useState(0);
  // The first request is sent together with the first probe, and so already covers that revision.
  const firstRevision = useRef(revision);
  firstRevision.current ??= revision;
  const turn = useRef("");
  if (!isBusy) turn.current = `${refreshes} ${revision === firstRevision.current ? "" : revision}`;
  const query = new URLSearchParams(gone.map((name) => ["gone", name]));
  const plan = useDocument<ClusterDocument>(`cluster?${query}`, turn.current);
  // If both failed, the first successful probe is a reason to plan again. Revisions start at 1.
  if (plan.trouble) firstRevision.current ??= 0;
  const withdrawn = useRef<ClusterDocument | undefined>(undefined);
  if (isBusy) withdrawn.current = plan.document;
  const refresh = (): void => setRefreshes((count) => count + 1);
  useEffect(() => (isBusy ? refresh : undefined), [isBusy]);
  const renew = async (): Promise<void> => {
    withdrawn.current = plan.document;
    refresh();
  };
  return { ...plan, document: plan.document === withdrawn.current ? undefined : plan.document, refresh, renew };
}
