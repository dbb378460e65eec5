import type { Trouble } from "../server.ts";
import { Mark } from "./mark.tsx";

/** In the place of a document that is not there yet, or cannot be had. */
export function Pending({
  trouble,
  text = "Loading …",
}: {
  readonly trouble: Trouble | undefined;
  readonly text?: string;
}) {
  if (!trouble) {
    return (
      <p class="pending soft" role="status">
        {text}
      </p>
    );
  }
  return (
    <div class="headline" role="alert">
      <h1 id="title">
        <Mark state="wrong" />
        {sentence(trouble.message)}
      </h1>
      <p class="lead">{trouble.hint}</p>
    </div>
  );
}

const sentence = (text: string): string => `${text[0]?.toUpperCase() ?? ""}${text.slice(1).replace(/\.$/, "")}.`;

/** Why something did not work, and what to do. */
export function TroubleNote({ trouble }: { readonly trouble: Pick<Trouble, "message" | "hint"> | undefined }) {
  return (
    <div role="alert">
      {trouble && (
        <div class="note wrong">
          <strong>{trouble.message}</strong>
          <p>{trouble.hint}</p>
        </div>
      )}
    </div>
  );
}
