import type { AlarmRow, PageState } from "../../server/api.ts";
import { linkTo } from "../place.ts";
import { Mark, Time } from "./mark.tsx";

export interface Finding {
  readonly state: PageState;
  readonly kind?: AlarmRow["kind"];
  readonly text: string;
  readonly evidence?: string;
  readonly cure: string;
  readonly since?: string;
  readonly account?: string | null;
  readonly stream?: string | null;
}

interface Props {
  readonly findings: readonly Finding[];
  /** Gives each loss a button. */
  readonly onUndo?: ((loss: Finding) => void) | undefined;
}

/** What is wrong, each with what to do. */
export function Findings({ findings, onUndo }: Props) {
  return (
    <ul class="findings">
      {findings.map((finding) => {
        const { state, kind, text, evidence, cure, since, account, stream } = finding;
        return (
          <li key={text}>
            <Mark state={state} />
            <div>
              <strong>{text}</strong>
              {evidence && <p>{evidence}</p>}
              {kind === "history" && onUndo && (
                <button type="button" class="main" onClick={() => onUndo(finding)}>
                  Undo{stream && <span class="unseen"> the loss of {stream}</span>}
                </button>
              )}
              {kind === "history" ? (
                <details>
                  <summary>On the command line, or if it was intended</summary>
                  <p class="soft">{withCode(cure)}</p>
                </details>
              ) : (
                <p class="soft">{cure}</p>
              )}
            </div>
            <div class="soft">
              {since && (
                <span>
                  since <Time at={since} />
                </span>
              )}
              {account && stream && <a href={linkTo(["streams", account, stream])}>Open {stream}</a>}
            </div>
          </li>
        );
      })}
    </ul>
  );
}

/** Shows the commands that stand in backticks as code. */
const withCode = (text: string) =>
  text
    .split(/`(relight .*?)`(?=[.,]|$)/)
    .map((part, index) => (index % 2 === 0 ? part : <code key={part}>{part}</code>));
