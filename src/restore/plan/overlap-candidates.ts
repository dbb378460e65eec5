import type { StreamInfo } from "../../jetstream/api-types.ts";

type Stream = Pick<StreamInfo, "config">;

/** The subjects of an account as a tree of their tokens. */
interface Branch {
  /** Positions of the streams that have a subject which ends here. */
  readonly streams: number[];
  next?: Map<string, Branch>;
}

const trees = new WeakMap<readonly Stream[], Branch>();

/**
 * The streams whose subjects can overlap with `subjects`. This saves comparing thousands of restored streams with
 * thousands of existing ones, whose subjects often begin alike. The list `streams` must not change afterwards.
 */
export function overlapCandidates<One extends Stream>(
  streams: readonly One[],
  subjects: readonly string[],
): readonly One[] {
  const found = new Set<number>();
  const take = (branch: Branch | undefined): void => {
    for (const at of branch?.streams ?? []) found.add(at);
  };
  const visit = (branch: Branch, [token, ...rest]: readonly string[]): void => {
    if (token === undefined) take(branch);
    const { next } = branch;
    if (token === undefined || !next) return;
    take(next.get(">"));
    for (const child of token === "*" || token === ">" ? next.values() : [next.get(token), next.get("*")]) {
      if (token === ">") take(child);
      if (child) visit(child, token === ">" ? [token] : rest);
    }
  };
  for (const subject of subjects) visit(trees.get(streams) ?? treeOf(streams), subject.split("."));
  return [...found].sort((a, b) => a - b).map((at) => streams[at] as One);
}

function treeOf(streams: readonly Stream[]): Branch {
  const root: Branch = { streams: [] };
  streams.forEach(({ config }, at) => {
    for (const subject of config.subjects ?? []) {
      let branch = root;
      for (const token of subject.split(".")) {
        branch.next ??= new Map();
        const child = branch.next.get(token) ?? { streams: [] };
        branch.next.set(token, child);
        branch = child;
      }
      branch.streams.push(at);
    }
  });
  trees.set(streams, root);
  return root;
}
