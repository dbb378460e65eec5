import type { SettingsDocument } from "../../server/documents/settings-document.ts";
import { Pending, TroubleNote } from "../parts/mark.tsx";
import { useDocument } from "../use-document.ts";

export function SettingsPage() {
  const { document, trouble } = useDocument<SettingsDocument>("settings");
  if (!document) return <Pending trouble={trouble} title="Failed to load the settings." />;
  const { file, sections } = document;
  return (
    <>
      <div class="headline">
        <h1 id="title">Settings</h1>
        <p class="soft">
          {file === null ? (
            "As recorded in the repository. For schedules and alarm receivers, open the agent's web UI."
          ) : (
            <>
              Read-only. To change a setting, edit <code>{file}</code> and reload the agent.
            </>
          )}
        </p>
      </div>
      <TroubleNote trouble={trouble} />
      <div class="columns">
        {sections.map(({ title, settings }) => (
          <section key={title} class="card" aria-label={title}>
            <h2>{title}</h2>
            {settings.length === 0 && <p class="soft">{file === null ? "Not recorded." : "None configured."}</p>}
            <dl class="properties">
              {settings.map(([label, value]) => (
                <div key={label}>
                  <dt>{label}</dt>
                  <dd>{value}</dd>
                </div>
              ))}
            </dl>
          </section>
        ))}
      </div>
    </>
  );
}
