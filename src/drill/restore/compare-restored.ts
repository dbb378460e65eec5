import type { Session } from "../../jetstream/session.ts";
import type { StreamComparison } from "../../maintenance/overview/restore-drill-report.ts";
import type { Context } from "../../system/context.ts";
import { notCompared, readStreamContent, unreadable } from "../read-stream.ts";
import { outlinerFor } from "./drill-route.ts";
import type { RestoredStream } from "./drilled-backup.ts";
import { comparedUpTo, evaluateRestored } from "./evaluate-restored.ts";

/** Compares a restored stream with the repository. Throws CANCELLED. */
export async function compareRestored(
  context: Context,
  session: Session,
  restored: RestoredStream,
): Promise<StreamComparison> {
  const { stream } = restored.planned.record;
  if (restored.error) return notCompared(stream, `restore failed: ${restored.error.message}`);
  try {
    const found = await readStreamContent(
      context,
      session,
      stream,
      outlinerFor(restored.route),
      comparedUpTo(restored),
    );
    return evaluateRestored(restored, found);
  } catch (error) {
    return unreadable(stream, error);
  }
}
