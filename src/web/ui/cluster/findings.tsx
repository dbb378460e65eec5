import type { ClusterFinding } from "../../server/api.ts";
import { Advice } from "../parts/advice.tsx";
import { Mark } from "../parts/mark.tsx";

/** What is wrong with a cluster, each with what to do. */
export function Findings({ findings }: { readonly findings: readonly ClusterFinding[] }) {
  return (
    <ul class="findings">
      {findings.map(({ severity, text, evidence, cure: hint }) => (
        <li key={text}>
          <Mark state={severity} />
          <div class="problem">
            <strong>{text}</strong>
            {evidence && <p class="soft">{evidence}</p>}
            <Advice hint={hint} />
          </div>
        </li>
      ))}
    </ul>
  );
}
