import { countText, shortNameList } from "../../../text/text.ts";
import { visibleText } from "../../../text/visible-text.ts";
import type { OverviewDocument } from "../../server/api.ts";
import { Advice } from "../parts/advice.tsx";

/** Changes that an undo can take back, but that raise no alarm. */
export function Notes({ notes }: Pick<OverviewDocument, "notes">) {
  return (
    <details class="card">
      <summary>
        {countText(notes.length, "change")} can be undone in{" "}
        {visibleText(shortNameList([...new Set(notes.map(({ stream }) => stream))]))}
      </summary>
      {notes.map(({ text, hint }) => (
        <div key={text}>
          <p>{visibleText(text)}.</p>
          <Advice hint={hint} />
        </div>
      ))}
    </details>
  );
}
