import { purgeStream } from "./stream-setup.ts";
import type { UndoStage } from "./undo-stage.ts";

export async function purged(stage: UndoStage, name: string, config: object = {}): Promise<readonly string[]> {
  await stage.create(name, config);
  const old = await stage.publish(`${name}.old`, "old", 20);
  await stage.expect(0, "backup", name);
  await purgeStream(stage.nc, name);
  return old;
}
