import type { RestorePlanDocument } from "../../server/api.ts";
import { callApi } from "../server.ts";

export interface Plan extends RestorePlanDocument {
  /** Sends the same request again. */
  readonly renew: () => Promise<Plan>;
}

/** Changes nothing on any server. Throws Trouble. */
export async function requestPlan(kind: "restore" | "undo", body: object): Promise<Plan> {
  const document = await callApi<RestorePlanDocument>(`${kind}/plan`, { method: "POST", body });
  return { ...document, renew: () => requestPlan(kind, body) };
}
