import { useEffect, useRef } from "preact/hooks";
import { capitalized } from "../../text/text.ts";
import { visibleText } from "../../text/visible-text.ts";
import type { OverviewDocument } from "../server/api.ts";
import { problemsOf, unreadableTitle } from "../server/documents/problems.ts";
import { ActivityPage } from "./activity/activity-page.tsx";
import { BackupList } from "./backups/backup-list.tsx";
import { IncidentPage } from "./backups/incident-page.tsx";
import { RestorePage } from "./backups/restore-page.tsx";
import { ClusterPage } from "./cluster/cluster-page.tsx";
import { showsFailedServer } from "./cluster/use-cluster.ts";
import { hasContact } from "./contact.ts";
import { DrillList } from "./drills/drill-list.tsx";
import { DrillReport } from "./drills/drill-report.tsx";
import { isStale, maxAgeMs, useFreshness, useIsOlderThan } from "./freshness.ts";
import { backgroundTicks, changes, subscribeToChanges } from "./live.ts";
import { isKnownPath, NotFound } from "./not-found.tsx";
import { Overview } from "./overview/overview.tsx";
import { PageHeader, type SiteStatus } from "./page-header.tsx";
import { StaleNotice } from "./parts/data-age.tsx";
import { Pending, stateNames } from "./parts/mark.tsx";
import { Problems } from "./parts/problem-table.tsx";
import { RunningJobBanner } from "./parts/running-job.tsx";
import { place } from "./place.ts";
import { SettingsPage } from "./settings/settings-page.tsx";
import { SignIn } from "./sign-in.tsx";
import { StreamPage } from "./stream/stream-page.tsx";
import { TokenSignIn } from "./token-sign-in.tsx";
import { mustSignIn, useDocument } from "./use-document.ts";

export function App() {
  const { path } = place.value;
  const [view, first = "", second = ""] = isKnownPath(path) ? path : ["not-found"];
  // Other views need it for alarms, and for what this person may do.
  const {
    document: overview,
    trouble,
    loadedAt,
  } = useDocument<OverviewDocument>("overview", changes.value + backgroundTicks.value);
  useFreshness(loadedAt, trouble !== undefined);
  // A hidden tab refreshes only the overview, so the status in its title must not depend on other documents.
  const isUnknown = useIsOlderThan(loadedAt, maxAgeMs) || trouble !== undefined || !hasContact.value;
  useEffect(subscribeToChanges, []);
  useFocusOnNavigation(path);
  const siteStatus = mustSignIn.value ? undefined : describeStatus(overview, isUnknown);
  useTabTitle(path, overview?.site, siteStatus);
  if (mustSignIn.value?.needsToken) return <TokenSignIn refusal={mustSignIn.value} />;
  if (mustSignIn.value) return <SignIn />;
  const allow = overview?.allow ?? [];
  return (
    <>
      <PageHeader view={view} overview={overview} siteStatus={siteStatus} />
      <StaleNotice trouble={overview && trouble} />
      <main id="main" class={isStale.value ? "stale" : undefined} tabIndex={-1} aria-labelledby="title">
        <RunningJobBanner />
        {view === undefined &&
          (overview ? <Overview overview={overview} /> : <Pending trouble={trouble} title={unreadableTitle} />)}
        {/* These views go on with what was read last. */}
        {(view === "streams" || view === "restore") && overview?.trouble && !trouble && (
          <Problems problems={problemsOf([], overview.trouble)} />
        )}
        {view === "streams" && (
          <StreamPage
            key={`${first}/${second}`}
            account={first}
            stream={second}
            alarms={overview?.trouble && overview.alarms.length === 0 ? undefined : overview?.alarms}
            mayRestore={allow.includes("restore")}
          />
        )}
        {view === "not-found" && <NotFound />}
        {view === "activity" && <ActivityPage />}
        {view === "settings" && <SettingsPage />}
        {view === "backups" && <BackupList />}
        {view === "restore" &&
          (overview ? (
            <RestorePage
              key={place.value.query.get("at")}
              streams={overview.streams}
              mayRestore={allow.includes("restore")}
            />
          ) : (
            <Pending trouble={trouble} title={unreadableTitle} />
          ))}
        {view === "incident" && <IncidentPage mayRestore={allow.includes("restore")} />}
        {view === "cluster" && <ClusterPage mayRecover={allow.includes("recover")} />}
        {view === "drills" &&
          (first ? <DrillReport id={first} repository={overview?.repository ?? ""} /> : <DrillList />)}
      </main>
    </>
  );
}

function describeStatus(overview: OverviewDocument | undefined, isUnknown: boolean): SiteStatus | undefined {
  if (isUnknown) return { state: "wrong", label: "Unknown" };
  if (showsFailedServer.value) return { state: "wrong", label: stateNames.wrong };
  if (!overview) return undefined;
  const state = overview.state === "safe" && overview.notices.length > 0 ? "late" : overview.state;
  return { state, label: stateNames[state] };
}

/** The state comes first, because a narrow tab shows only the start of its title. */
function useTabTitle(path: readonly string[], site: string | undefined, siteStatus: SiteStatus | undefined): void {
  const [view, , stream] = path;
  const viewName = isKnownPath(path) ? (stream ?? (view && capitalized(view))) : "Page not found";
  const title = [siteStatus?.label, site, viewName, "Relight"].filter(Boolean).join(" · ");
  useEffect(() => {
    document.title = visibleText(title);
  }, [title]);
}

/** A new view begins where a new page would. */
function useFocusOnNavigation(path: readonly string[]): void {
  const isFirst = useRef(true);
  const key = path.join("/");
  useEffect(() => {
    if (!isFirst.current) document.getElementById("main")?.focus({ preventScroll: true });
    isFirst.current = false;
  }, [key]);
}
