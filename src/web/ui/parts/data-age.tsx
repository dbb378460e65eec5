import { unreadableTitle } from "../../server/documents/problems.ts";
import { hasContact } from "../contact.ts";
import { isStale, now, updatedAt } from "../freshness.ts";
import type { Trouble } from "../server.ts";
import { sentence, tableSpan } from "../texts.ts";
import { Advice } from "./advice.tsx";
import { Mark, Time, troubleTitle } from "./mark.tsx";
import { Prose } from "./prose.tsx";

/** The age of the oldest data on the screen. */
export function DataAge() {
  const time = updatedAt.value;
  if (time === undefined) return null;
  return (
    <p class={`age ${isStale.value ? "wrong" : "soft"}`}>Updated {tableSpan(Math.max(1, now.value - time))} ago</p>
  );
}

/** Says why the page below is stale. That page stays mounted, so that forms and the scroll position survive an outage. */
export function StaleNotice({ trouble }: { readonly trouble: Trouble | undefined }) {
  const time = updatedAt.value;
  const cause = hasContact.value ? trouble : undefined;
  return (
    <div class="stale-notice" role="alert">
      {(cause || !hasContact.value) && (
        <>
          <h2>
            <Mark state="wrong" />
            {cause ? troubleTitle(cause, unreadableTitle) : "Relight is not responding."}
          </h2>
          <p>
            {cause?.status ? <Prose text={sentence(cause.message)} /> : "Check that Relight is still running."}{" "}
            {time !== undefined && (
              <>
                Showing data from <Time at={new Date(time).toISOString()} />.{" "}
              </>
            )}
            This page retries automatically.
          </p>
          {cause?.code && <Advice hint={cause.hint} />}
        </>
      )}
    </div>
  );
}
