import type { ServerRow } from "../../server/api.ts";
import { Mark } from "../parts/mark.tsx";

export function ServerTable({ servers }: { readonly servers: readonly ServerRow[] }) {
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
            <td>{text}</td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}
