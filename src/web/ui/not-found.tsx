import { Mark, WaysOn } from "./parts/mark.tsx";

/** For each view, how many segments may follow its name. */
const segmentCounts = new Map<string, readonly number[]>([
  ["activity", [0]],
  ["backups", [0]],
  ["cluster", [0]],
  ["drills", [0, 1]],
  ["incident", [0]],
  ["restore", [0]],
  ["settings", [0]],
  ["streams", [2]],
]);

export function isKnownPath([view, ...segments]: readonly string[]): boolean {
  if (view === undefined) return true;
  // A trailing slash is harmless.
  const count = segments.at(-1) === "" ? segments.length - 1 : segments.length;
  return segmentCounts.get(view)?.includes(count) ?? false;
}

export function NotFound() {
  return (
    <div class="card failure" role="alert">
      <h1 id="title">
        <Mark state="late" />
        Page not found.
      </h1>
      <div class="problem">
        <p>The web UI has no page at this address. Check that the link is complete.</p>
        <WaysOn />
      </div>
    </div>
  );
}
