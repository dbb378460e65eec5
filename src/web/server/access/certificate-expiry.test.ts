import assert from "node:assert/strict";
import { join } from "node:path";
import { it } from "node:test";
import { type Clock, systemClock } from "../../../system/clock.ts";
import { dayMs } from "../../../time/duration.ts";
import { readAccess } from "./access-settings.ts";
import { Authenticator } from "./auth.ts";
import { certificateWarning } from "./certificate-expiry.ts";

const pemPath = (name: string): string => join(import.meta.dirname, "../../../../testdata/tls", `${name}.pem`);
const access = await readAccess({ certificate: pemPath("server"), certificateKey: pemPath("server-key") });
const expiryMs = Number(access.tls?.current.names.validToDate);

it("warns from 14 days before the certificate expires", () => {
  assert.equal(certificateWarning(access, expiryMs - 15 * dayMs), undefined);
  assert.match(certificateWarning(access, expiryMs - 13 * dayMs)?.text ?? "", /expires at/);
  assert.match(certificateWarning(access, expiryMs + 1)?.text ?? "", /expired at/);
});

it("logs the warning once a day", () => {
  let nowMs = expiryMs - 3 * dayMs;
  let check = (): void => {};
  const every: Clock["every"] = (_ms, tick) => {
    check = tick;
    return () => {};
  };
  const log: string[] = [];
  using _door = new Authenticator(access, (text) => log.push(text), {
    clock: { ...systemClock, now: () => nowMs, every },
  });
  const counts = [0, dayMs / 2, dayMs / 2].map((elapsedMs) => {
    nowMs += elapsedMs;
    check();
    return log.length;
  });
  assert.deepEqual(counts, [1, 1, 2]);
});
