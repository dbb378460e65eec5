const plainly = (name: string): string => name.toLowerCase().replace(/[-_\s]/g, "");

/** The known name that was probably meant; undefined where none is close. */
export function nearestName(typed: string, names: readonly string[]): string | undefined {
  const plain = plainly(typed.slice(0, 100));
  const ranked = names
    .map((name) => ({ name, distance: distanceOf(plain, plainly(name)) }))
    .sort((a, b) => a.distance - b.distance);
  const [best] = ranked;
  return best && best.distance <= Math.max(1, Math.floor(plain.length / 3)) ? best.name : undefined;
}

/** How many letters have to be inserted, left out or replaced. */
function distanceOf(one: string, other: string): number {
  let row = Array.from({ length: other.length + 1 }, (_, index) => index);
  for (const [at, letter] of [...one].entries()) {
    const next = [at + 1];
    for (let index = 0; index < other.length; index++) {
      const replaced = (row[index] as number) + (letter === other[index] ? 0 : 1);
      next.push(Math.min(replaced, (row[index + 1] as number) + 1, (next[index] as number) + 1));
    }
    row = next;
  }
  return row.at(-1) as number;
}

/** The end of a message about a stream that does not exist: "; did you mean ORDERS?", or nothing. */
export function didYouMean(
  typed: string,
  streams: readonly { readonly account?: string; readonly stream: string }[],
): string {
  const names = streams.map(({ account, stream }) =>
    account && typed.includes("/") ? `${account}/${stream}` : stream,
  );
  const others = names.filter((name) => name !== typed);
  // People know a bucket by its own name, and not by that of its stream.
  const meant = others.find((name) => name.replace(/(^|\/)(?:KV|OBJ)_/, "$1") === typed) ?? nearestName(typed, others);
  return meant === undefined ? "" : `; did you mean ${meant}?`;
}
