import { type History, type Setup, type StreamSpec, streamKey } from "./history.ts";

/**
 * Removes steps, streams and features for as long as the history still fails in the same way. `fails` plays a candidate.
 * A failure that depends on timing can leave a larger history, but the result has always been seen to fail.
 */
export async function shrink(
  history: History,
  fails: (candidate: History) => Promise<boolean>,
  maxPlays = 80,
): Promise<History> {
  let smallest = history;
  let plays = 0;
  const tryCandidate = async (candidate: History): Promise<boolean> => {
    const isAccepted = plays++ < maxPlays && (await fails(candidate));
    if (isAccepted) smallest = candidate;
    return isAccepted;
  };
  // Streams and features go first, because they make every later play cheaper.
  for (const stream of history.setup.streams.toReversed()) {
    const isNeeded =
      smallest.setup.streams.length === 1 || smallest.setup.streams.some(({ origin }) => origin === stream.name);
    if (!isNeeded) await tryCandidate(withoutStream(smallest, stream));
  }
  for (const feature of ["hasAgent", "hasCopy", "isEncrypted", "hasSmallPayloads"] satisfies (keyof Setup)[])
    if (smallest.setup[feature]) await tryCandidate({ ...smallest, setup: { ...smallest.setup, [feature]: false } });
  for (let size = Math.ceil(smallest.steps.length / 3); size >= 1; size = size === 1 ? 0 : Math.ceil(size / 2.5)) {
    // The last step is the one that failed.
    for (let end = smallest.steps.length - 1; end > 0; end -= size) {
      const start = Math.max(0, end - size);
      await tryCandidate({ ...smallest, steps: smallest.steps.toSpliced(start, end - start) });
    }
  }
  return smallest;
}

function withoutStream({ origin, setup, steps }: History, stream: StreamSpec): History {
  const key = streamKey(stream);
  return {
    origin,
    setup: { ...setup, streams: setup.streams.filter((other) => streamKey(other) !== key) },
    steps: steps.filter((step) => !("stream" in step) || step.stream !== key),
  };
}
