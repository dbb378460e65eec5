// Loaded with --require. Moves this process's clock and the times of all files back by RELIGHT_TEST_SHIFT_MS, so that
// a command finds a sample as young as it once was. Many notes count for only a day.
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";

const shiftMs = Number(process.env.RELIGHT_TEST_SHIFT_MS);
const RealDate = Date;
const now = () => RealDate.now() - shiftMs;

globalThis.Date = new Proxy(RealDate, {
  construct: (target, args, newTarget) => Reflect.construct(target, args.length > 0 ? args : [now()], newTarget),
  get: (target, key) => (key === "now" ? now : target[key]),
});

const { stat } = fs.promises;
fs.promises.stat = async (...args) => {
  const stats = await stat(...args);
  if (typeof stats.mtimeMs === "number") {
    stats.mtimeMs -= shiftMs;
    stats.mtime = new RealDate(stats.mtimeMs);
  }
  return stats;
};
syncBuiltinESMExports();
