import { useState } from "preact/hooks";
import { formatBytes } from "../../../text/text.ts";
import type { MessageDocument, StreamRow, UndoRequest, ValuesDocument } from "../../server/api.ts";
import { Time, TroubleNote } from "../parts/mark.tsx";
import { choose } from "../place.ts";
import { callApi } from "../server.ts";
import { useAction } from "../use-document.ts";
import { DownloadLink, isObject, isPreviewCut, previewText } from "./payload-view.tsx";
import { type Plan, requestPlan } from "./request-plan.ts";
import { RestorePlan } from "./restore-plan.tsx";

export interface BucketPlace {
  /** Of the stream on the server. */
  readonly path: string;
  readonly row: Pick<StreamRow, "account" | "stream">;
  readonly mayRestore: boolean;
}

interface Props extends BucketPlace {
  readonly name: string;
  /** Of the open revision. */
  readonly id: string;
}

/** What can be done with one key or object: list its revisions, download one, and revert to one. */
export function KeyActions({ path, row: { account, stream }, mayRestore, name, id: openId }: Props) {
  const [history, setHistory] = useState<ValuesDocument>();
  const [plan, setPlan] = useState<Plan>();
  const { run, isRunning, trouble } = useAction();
  const planRevert = (revision: string): Promise<void> =>
    run(async () => {
      // If this request fails, the plan for another value must not stay on screen.
      setPlan(undefined);
      const body: UndoRequest = { account, stream, key: name, revision };
      setPlan(await requestPlan("undo", body));
    });
  const loadHistory = (): Promise<void> =>
    run(async () => setHistory(await callApi<ValuesDocument>(`${path}/values?${new URLSearchParams({ name })}`)));
  const revertButton = (id: string) => (
    <button type="button" disabled={isRunning} onClick={() => planRevert(id)}>
      Revert to this value
    </button>
  );
  return (
    <div class="key-actions">
      <p class="actions">
        {revertButton(openId)}
        {!history && (
          <button type="button" disabled={isRunning} onClick={loadHistory}>
            Show history
          </button>
        )}
      </p>
      {history && (
        <ol class="values" aria-label={`Values of ${name}`}>
          {history.values.map((value) => (
            <li key={value.id} class="actions">
              <span>Revision {value.sequence}</span>
              <Time at={value.time} isFull />
              {value.isDeleted ? (
                <span class="soft">deleted</span>
              ) : (
                <>
                  <ValuePreview value={value} />
                  {value.id !== openId && (
                    <button type="button" onClick={() => choose({ message: value.id })}>
                      Open
                    </button>
                  )}
                  <DownloadLink path={path} id={value.id} />
                  {revertButton(value.id)}
                </>
              )}
            </li>
          ))}
        </ol>
      )}
      {history?.searchedSince && (
        <p class="soft">
          Backups before <Time at={history.searchedSince} isFull /> were not searched.
        </p>
      )}
      <TroubleNote trouble={trouble} />
      {plan && <RestorePlan key={plan.plan} plan={plan} mayRestore={mayRestore} action="Undo" />}
    </div>
  );
}

function ValuePreview({ value }: { readonly value: MessageDocument }) {
  const size = formatBytes(value.bytes);
  if (isObject(value)) return <span class="value">{size}</span>;
  if (value.text === null) return <span class="value">binary, {size}</span>;
  return (
    <span class="value">
      <code>{previewText(value)}</code>
      {isPreviewCut(value) && <span class="soft"> (truncated, {size} in total)</span>}
    </span>
  );
}
