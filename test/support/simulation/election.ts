import type { Election } from "./history.ts";
import type { Installation } from "./installation.ts";

const advisories = { block: "UPDATED", deletion: "DELETED", transfer: "RESTORE_CREATE" } as const;

/** Runs a command, and moves the meta leader when the first stream reaches the election's phase. */
export async function withElection<Result>(
  installation: Installation,
  { from, to, phase }: Election,
  run: () => Promise<Result>,
): Promise<Result> {
  const { servers, application, transcript } = installation.parts;
  await using system = await servers.connectToMetaGroup();
  await system.elect(from);
  let election: Promise<unknown> | undefined;
  const elect = async (): Promise<void> => {
    const leader = await system.elect(to).catch(() => "no server");
    installation.note("election");
    transcript.push(`    election at the ${phase}: ${leader} leads the meta group`);
  };
  using _subscriptions = await application.onAdvisory(advisories[phase], () => {
    election ??= elect();
  });
  try {
    return await run();
  } finally {
    await election;
  }
}
