/** The worker that applies payload filters which may backtrack, so that they can be interrupted. */

import { keepsPayload, type PayloadSources } from "../../formats/edit/message-filter.ts";
import { compilePayloadFilters } from "../../formats/edit/payload-pattern.ts";
import type { CopiedBatch } from "../../formats/message-batches.ts";
import { serveOrders } from "../../system/workers/worker-task.ts";

export interface MatchOrder {
  readonly sources: PayloadSources;
  readonly batches: readonly CopiedBatch[];
}

export interface MatchAnswer {
  readonly kind: "done";
  /** For each batch, the rows that the filters keep. */
  readonly keptRows: readonly (readonly number[])[];
}

serveOrders(({ sources, batches }: MatchOrder): MatchAnswer => {
  const select = compilePayloadFilters(sources);
  const keptRows = batches.map(({ kernels, rows, count }) => {
    const kept: number[] = [];
    for (let row = 0; row < count; row++) {
      const start =
        (rows.offset[row] as number) + (rows.nameLength[row] as number) + (rows.headerLength[row] as number);
      const payload = kernels.bytes.subarray(start, start + (rows.payloadLength[row] as number));
      if (keepsPayload(select, payload)) kept.push(row);
    }
    return kept;
  });
  return { kind: "done", keptRows };
});
