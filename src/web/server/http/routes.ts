/** A route's path, such as "/api/streams/:account/:stream", and what answers there. */
export interface Route<Answers> {
  readonly method: string;
  readonly path: string;
  readonly answer: Answers;
}

export interface FoundRoute<Answers> {
  readonly answer: Answers;
  /** The parts that the route leaves open, decoded. */
  readonly words: readonly string[];
}

/** Undefined where no route fits. */
export function findRoute<Answers>(
  routes: readonly Route<Answers>[],
  method: string | undefined,
  path: string,
): FoundRoute<Answers> | undefined {
  const parts = path.split("/");
  for (const route of routes) {
    const wanted = route.path.split("/");
    if (route.method !== method || wanted.length !== parts.length) continue;
    if (!wanted.every((part, index) => part.startsWith(":") || part === parts[index])) continue;
    const open = parts.filter((_, index) => wanted[index]?.startsWith(":"));
    try {
      return { answer: route.answer, words: open.map(decodeURIComponent) };
    } catch {
      return undefined;
    }
  }
  return undefined;
}
