import type { RetentionDocument } from "../../server/documents/retention-document.ts";
import { TroubleNote } from "../parts/mark.tsx";
import { fullTimeText, sentence } from "../texts.ts";
import { useDocument } from "../use-document.ts";

interface Props {
  /** Of the stream in the API. */
  readonly path: string;
  readonly streamRetention: string;
  /** The holds are read again when this changes. They cost too many requests to read with every refresh. */
  readonly revision: number;
}

const retentionNames: Readonly<Record<string, string>> = {
  limits: "Limits",
  interest: "Interest",
  workqueue: "Work queue",
};

export function RetentionCard({ path, streamRetention, revision }: Props) {
  const { document, trouble } = useDocument<RetentionDocument>(`${path}/retention`, revision);
  return (
    <section class="card" aria-labelledby="retention">
      <h2 id="retention">Retention and holds</h2>
      <TroubleNote trouble={trouble} />
      {document && (
        <dl class="properties">
          <div>
            <dt>Stream retention</dt>
            <dd>{retentionNames[streamRetention] ?? streamRetention}</dd>
          </div>
          <div>
            <dt>Backup retention</dt>
            {document.rules.length === 0 && <dd>No policy is recorded in the repository.</dd>}
            {document.rules.map((rule) => (
              <dd key={rule}>{sentence(rule)}</dd>
            ))}
          </div>
          <div>
            <dt>Holds</dt>
            {document.holds.length === 0 && <dd>None</dd>}
            {document.holds.map((hold) => (
              <dd key={hold.snapshot}>
                <code>{hold.snapshot}</code>
                <br />
                <small>{describeHold(hold)}</small>
              </dd>
            ))}
          </div>
        </dl>
      )}
    </section>
  );
}

function describeHold({ until, isExtended }: RetentionDocument["holds"][number]): string {
  if (until === undefined) return "Manual hold, kept until it is released";
  return `State before a restore, kept until ${isExtended ? "that restore finishes" : fullTimeText(until)}`;
}
