import type { RestorePlan } from "./restore-plan.ts";

/** Whether the server receives a v1 archive. `format` is that of the backup. Pure. */
export const isSentAsV1 = ({ route, format }: Pick<RestorePlan, "route" | "format">): boolean =>
  route === "as-v1" || (route === "as-is" && format === "v1");

/** The in-memory consumers that the archive has as file consumers: see `planMemoryConsumers`. Pure. */
export const consumersSentOnDisk = ({ consumerEdit }: RestorePlan): string[] =>
  consumerEdit.change.filter(({ isSentOnDisk }) => isSentOnDisk).map(({ name }) => name);
