/**
 * People know a bucket by its own name, and not by that of its stream. Returns the stream that "conf" or "APP/conf" stands
 * for: a stream of that name, or else the only bucket or object store. Any other name stays as it is. Pure.
 */
export function streamMeant(typed: string, streams: Iterable<{ readonly stream: string }>): string {
  const cut = typed.lastIndexOf("/") + 1;
  const name = typed.slice(cut);
  const all = [name, `KV_${name}`, `OBJ_${name}`];
  const [only = name, other] = new Set(Array.from(streams, ({ stream }) => stream).filter((one) => all.includes(one)));
  return other === undefined ? typed.slice(0, cut) + only : typed;
}
