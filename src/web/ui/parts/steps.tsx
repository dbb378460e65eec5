import type { ClusterStep } from "../../server/api.ts";

const signs: Readonly<Record<ClusterStep["state"], string>> = {
  ...{ planned: "", running: "…", done: "✓", failed: "✗", blocked: "–" },
};

/** Steps of a plan, or of a job that runs. */
export function Steps({ steps }: { readonly steps: readonly ClusterStep[] }) {
  return (
    <ol class="steps">
      {steps.map(({ text, state, note }, index) => (
        <li key={index} class={state}>
          <span aria-hidden="true" class="sign">
            {signs[state] || index + 1}
          </span>
          <div>
            {text}
            {state !== "planned" && <span class="unseen"> ({state})</span>}
            {note && <p class="soft">{note}</p>}
          </div>
        </li>
      ))}
    </ol>
  );
}
