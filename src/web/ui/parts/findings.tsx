import type { PageState } from "../../server/api.ts";
import { linkTo } from "../place.ts";
import { Mark, Time } from "./mark.tsx";

export interface Finding {
  readonly state: PageState;
  readonly text: string;
  readonly evidence?: string;
  readonly cure: string;
  readonly since?: string;
  readonly account?: string | null;
  readonly stream?: string | null;
}

/** What is wrong, each with what to do. */
export function Findings({ findings }: { readonly findings: readonly Finding[] }) {
  return (
    <ul class="findings">
      {findings.map(({ state, text, evidence, cure, since, account, stream }) => (
        <li key={text}>
          <Mark state={state} />
          <div>
            <strong>{text}</strong>
            {evidence && <p>{evidence}</p>}
            <p class="soft">{cure}</p>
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
      ))}
    </ul>
  );
}
