import type { StreamHealth } from "../diagnose/stream-health.ts";

/**
 * The only replica that has less than its leader, while all others equal the leader. Replacing it loses nothing. null:
 * several replicas differ, or this one has something that the leader lacks.
 */
export function lackingReplica({ replicas, leader }: StreamHealth): string | null {
  const led = replicas.find(({ server }) => server === leader);
  if (led === undefined) return null;
  const [odd, ...more] = replicas.filter((one) => {
    const { state, lost } = one;
    const { messages, firstSeq, lastSeq, bytes } = led.state;
    const same =
      state.messages === messages && state.firstSeq === firstSeq && state.lastSeq === lastSeq && state.bytes === bytes;
    return one !== led && (!same || lost > 0);
  });
  if (odd === undefined || more.length > 0 || led.lost > 0) return null;
  return odd.state.lastSeq <= led.state.lastSeq && odd.state.messages <= led.state.messages ? odd.server : null;
}
