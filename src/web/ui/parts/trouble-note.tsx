import type { Trouble } from "../server.ts";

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
