import { setTimeout as sleep } from "node:timers/promises";
import type { Installation } from "./installation.ts";
import { isCritical } from "./oracle/alarms.ts";

const minutesPerDay = 1_440;

/** Lets the RPO pass while the servers are down. No cause can be gone then, so no critical alarm may end. */
export async function outlastRpo(installation: Installation, attempts: number): Promise<void> {
  const { agent, relight } = installation.parts;
  if (!agent) return;
  const beganEarlier = agent.notifications.length;
  for (let attempt = 0; attempt < attempts; attempt++) {
    await agent.stop();
    relight.skipDays(6 / minutesPerDay);
    await agent.start();
    await agent.pressBackup();
    await sleep(1_500);
  }
  const during = agent.notifications.slice(beganEarlier);
  const began = new Set(during.flatMap(({ began = [] }) => began.filter(isCritical).map(({ id }) => id)));
  const ended = during.flatMap(({ ended = [] }) => ended.filter(({ id }) => began.has(id)));
  installation.report(
    ended.map(({ id }) => ({ invariant: 7, code: "ended-early", text: `"${id}" ended while the servers were down` })),
  );
}
