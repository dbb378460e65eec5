import type { OverviewDocument } from "../server/api.ts";
import { isConnected } from "./live.ts";
import { linkTo } from "./place.ts";
import { ask } from "./server.ts";
import { zoneName } from "./texts.ts";

const views = [
  { view: undefined, name: "Streams", path: [] },
  { view: "backups", name: "Backups", path: ["backups"] },
  { view: "cluster", name: "Cluster", path: ["cluster"] },
  { view: "drills", name: "Drills", path: ["drills"] },
] as const;

interface Props {
  readonly view: string | undefined;
  readonly overview: OverviewDocument | undefined;
}

export function PageHeader({ view, overview }: Props) {
  const shown = view === "streams" ? undefined : view === "restore" ? "backups" : view;
  return (
    <header class="top">
      <button type="button" class="skip" onClick={() => document.getElementById("main")?.focus()}>
        Skip to content
      </button>
      <a class="name" href="#/">
        Relight
      </a>
      <nav aria-label="Views">
        {views.map(({ view: own, name, path }) => (
          <a key={name} href={linkTo(path)} aria-current={own === shown ? "page" : undefined}>
            {name}
          </a>
        ))}
      </nav>
      <p class="soft zone">Times in {zoneName()}</p>
      <p role="status">{!isConnected.value && "Disconnected: this page may be out of date"}</p>
      {overview?.user && (
        <button type="button" onClick={signOut}>
          Sign out<span class="wide"> {overview.user}</span>
        </button>
      )}
    </header>
  );
}

async function signOut(): Promise<void> {
  await ask("session", { method: "DELETE" });
  location.reload();
}
