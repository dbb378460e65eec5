/** The placement that the user asked for. */
export interface PlacementWishes {
  readonly replicas?: number | undefined;
  readonly cluster?: string | undefined;
  readonly tags?: readonly string[] | undefined;
}

/** Applies the placement to `config`, and adds the differences to `changes`. */
export function applyPlacement(config: Record<string, unknown>, wishes: PlacementWishes, changes: string[]): void {
  if (wishes.replicas !== undefined && wishes.replicas !== config.num_replicas) {
    changes.push(`num_replicas: ${config.num_replicas ?? 1} → ${wishes.replicas}`);
    config.num_replicas = wishes.replicas;
  }
  if (wishes.cluster === undefined && !wishes.tags?.length) return;
  config.placement = {
    ...((config.placement as object | null | undefined) ?? {}),
    ...(wishes.cluster === undefined ? {} : { cluster: wishes.cluster }),
    ...(wishes.tags?.length ? { tags: wishes.tags } : {}),
  };
  changes.push(`placement: ${JSON.stringify(config.placement)}`);
}
