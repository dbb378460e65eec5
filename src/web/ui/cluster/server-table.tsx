import type { ServerRow } from "../../server/api.ts";
import { Mark } from "../parts/mark.tsx";

interface Props {
  readonly servers: readonly ServerRow[];
  /** The plan is made as if these will not come back. */
  readonly gone: readonly string[];
  readonly onGone: (name: string, isGone: boolean) => void;
}

export function ServerTable({ servers, gone, onGone }: Props) {
  return (
    <table class="servers">
      <thead>
        <tr>
          <th scope="col">Server</th>
          <th scope="col">Version</th>
          <th scope="col">State</th>
        </tr>
      </thead>
      <tbody>
        {servers.map(({ name, state, version, text }) => (
          <tr key={name}>
            <th scope="row">
              <Mark state={state} />
              {/* A server without a name gives its id. */}
              {/^N[A-Z2-7]{55}$/.test(name) ? <span title={name}>{name.slice(0, 8)} …</span> : name}
            </th>
            <td>{version}</td>
            <td>
              {text}
              {(state !== "safe" || gone.includes(name)) && (
                <label>
                  <input
                    type="checkbox"
                    checked={gone.includes(name)}
                    onChange={({ currentTarget }) => onGone(name, currentTarget.checked)}
                  />
                  plan as if {name} will not come back
                </label>
              )}
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}
