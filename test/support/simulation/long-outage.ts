import { setTimeout as sleep } from "node:timers/promises";
import { backUp, readStatus } from "./backup-steps.ts";
import type { Installation } from "./installation.ts";
import { type Alarm, isAboutLateBackups, isCritical, judgeEnds } from "./oracle/alarms.ts";

const minutesPerDay = 1_440;

const isAboutServers = (alarm: Alarm): boolean => isAboutLateBackups(alarm) || alarm.kind === "consumer";

/** Gives one stream a later backup, so that the others have their own alarms before their account has one. */
export async function staggerBackups(installation: Installation): Promise<void> {
  const { agent, relight } = installation.parts;
  const key = installation.keys.findLast((key) => installation.world.has(key));
  if (!agent || key === undefined) return;
  await agent.stop();
  relight.skipDays(6 / minutesPerDay);
  await backUp(installation, key, false);
}

/** Lets the RPO pass while the servers are down. No cause can be gone then, so no critical alarm may end. */
export async function outlastRpo(installation: Installation, attempts: number): Promise<void> {
  const { agent, relight } = installation.parts;
  if (!agent) return;
  await agent.stop();
  const openEarlier = (await readStatus(installation)).alarms.filter(isCritical).filter(isAboutServers);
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
  const standing = new Set([...began, ...openEarlier.map(({ id }) => id)]);
  installation.report(judgeEnds(during, standing, "while the servers were down"));
}
