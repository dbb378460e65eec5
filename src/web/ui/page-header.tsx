import type { OverviewDocument, PageState } from "../server/api.ts";
import { DataAge } from "./parts/data-age.tsx";
import { Badge } from "./parts/mark.tsx";
import { linkTo } from "./place.ts";
import { callApi } from "./server.ts";
import { zoneName } from "./texts.ts";

const views = [
  { view: undefined, name: "Overview", path: [] },
  { view: "activity", name: "Activity", path: ["activity"] },
  { view: "backups", name: "Backups", path: ["backups"] },
  { view: "cluster", name: "Cluster", path: ["cluster"] },
  { view: "drills", name: "Drills", path: ["drills"] },
  { view: "settings", name: "Settings", path: ["settings"] },
] as const;

/** The tab that contains each view without a tab of its own. */
const parentViews = new Map([
  ["streams", undefined],
  ["incident", undefined],
  ["restore", "backups"],
]);

export interface SiteStatus {
  readonly state: PageState;
  readonly label: string;
}

interface Props {
  /** Undefined while the first overview loads. */
  readonly siteStatus: SiteStatus | undefined;
  readonly view: string | undefined;
  readonly overview: OverviewDocument | undefined;
}

export function PageHeader({ view, overview, siteStatus }: Props) {
  const shown = view && parentViews.has(view) ? parentViews.get(view) : view;
  return (
    <header class="top">
      <button type="button" class="skip" onClick={() => document.getElementById("main")?.focus()}>
        Skip to content
      </button>
      <a class="name" href="#/">
        Relight
      </a>
      <p class="site">
        {overview?.site && <strong title="Site">{overview.site}</strong>}
        {siteStatus && <Badge {...siteStatus} />}
      </p>
      <nav aria-label="Views">
        {views.map(({ view: own, name, path }) => (
          <a key={name} href={linkTo(path)} aria-current={own === shown ? "page" : undefined}>
            {name}
          </a>
        ))}
      </nav>
      <DataAge />
      <p class="soft zone">
        <span class="wide">Times in </span>
        {zoneName()}
      </p>
      {overview?.user && (
        <button type="button" onClick={signOut}>
          Sign out<span class="wide"> {overview.user}</span>
        </button>
      )}
    </header>
  );
}

async function signOut(): Promise<void> {
  await callApi("session", { method: "DELETE" });
  location.reload();
}
