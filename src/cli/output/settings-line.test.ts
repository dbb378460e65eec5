import assert from "node:assert/strict";
import { it } from "node:test";
import { settingsLine } from "./settings-line.ts";

it("the settings in use fit 80 columns", () => {
  const line = (repository: string | undefined, ...connections: string[]): string =>
    settingsLine("/home/ops/.config/relight/relight.yaml", { repository, connections }, "/home/ops");
  const start = "Using ~/.config/relight/relight.yaml";
  assert.equal(line("/home/ops/backups/nats", "context prod"), `${start} (~/backups/nats, context prod)`);
  assert.equal(line("/home/ops2/nats", "context shop", "context bank"), `${start} (/home/ops2/nats, 2 accounts)`);
  assert.equal(line("s3://backups/nats", "nats://n1.example.com:4222"), `${start} (s3://backups/nats)`);
  assert.equal(line("s3:https://minio.example.com/backups/nats/prod", "context prod"), `${start} (context prod)`);
  assert.equal(line(undefined, "nats://n1.example.com:4222,nats://n2.example.com:4222"), start);
});
