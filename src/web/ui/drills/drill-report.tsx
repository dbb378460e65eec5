import { countText, groupDigits } from "../../../text/text.ts";
import { formatSeconds } from "../../../time/duration.ts";
import type { DrillDocument } from "../../server/api.ts";
import { Mark, Pending, Time } from "../parts/mark.tsx";
import { sentence, zoneName } from "../texts.ts";
import { useDocument } from "../use-document.ts";

interface Props {
  readonly id: string;
  readonly repository: string;
}

/** One drill, also for paper. */
export function DrillReport({ id, repository }: Props) {
  const { document: drill, trouble } = useDocument<DrillDocument>(`drills/${encodeURIComponent(id)}`, 0);
  if (!drill) return <Pending trouble={trouble} title="Failed to load the drill report." />;
  const { at, passed, streams, messages, totalMs, serverVersion, site, phases, results, signature, partial } = drill;
  return (
    <article class="report">
      <div class="headline">
        <p class="soft">
          Restore drill at <Time at={at} isFull /> {zoneName()}, from {repository}
        </p>
        <h1 id="title">
          <Mark state={passed ? "safe" : "wrong"} />
          {passed
            ? `Drill passed: restored ${countText(messages, "message")} in ${countText(streams, "stream")}.`
            : `Drill failed${streams === 0 ? ": no stream was restored" : ""}.`}
        </h1>
        {partial && <p>{sentence(partial)}</p>}
        {site && site.accounts > 0 && (
          <p>This drill restored the whole site, with {countText(site.accounts, "account")}.</p>
        )}
        {site?.differences.map((text) => (
          <p key={text} class="cause">
            {sentence(text)}
          </p>
        ))}
        {site?.unproven.map((text) => (
          <p key={text} class="soft">
            This drill did not verify {text}.
          </p>
        ))}
        <button type="button" onClick={() => window.print()}>
          Print
        </button>
      </div>
      <dl class="facts">
        <div>
          <dt>Restored into</dt>
          <dd>nats-server {serverVersion}</dd>
        </div>
        {drill.backup && (
          <div>
            <dt>Backup tested</dt>
            <dd>{drill.backup.text}</dd>
          </div>
        )}
        {phases.map(({ name, ms }) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{formatSeconds(ms / 1_000)}</dd>
          </div>
        ))}
        <div>
          <dt>Total</dt>
          <dd>{formatSeconds(totalMs / 1_000)}</dd>
        </div>
      </dl>
      <div class="card">
        <table class="results">
          <thead>
            <tr>
              <th scope="col">Stream</th>
              <th scope="col" class="number">
                Messages
              </th>
              <th scope="col">Compared with the backup</th>
            </tr>
          </thead>
          <tbody>
            {results.map(({ stream, messages: restored, text, passed: isSame }) => (
              <tr key={stream}>
                <th scope="row">
                  <Mark state={isSame ? "safe" : "wrong"} />
                  {stream}
                </th>
                <td class="number">{groupDigits(restored)}</td>
                <td>{text}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      <p class="soft signature">
        Anyone with a repository key can verify this report: <code>relight drill verify-report {signature}</code>
      </p>
    </article>
  );
}
