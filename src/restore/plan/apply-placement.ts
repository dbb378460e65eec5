/** The placement that the user asked for. */
export interface PlacementOptions {
  readonly replicas?: number | undefined;
  readonly cluster?: string | undefined;
  readonly tags?: readonly string[] | undefined;
  readonly dropPlacement?: boolean | undefined;
}

export const replicasChange = (from: unknown, to: unknown): string => `num_replicas: ${from ?? 1} → ${to}`;

/** Applies the placement to `config`, and adds the differences to `changes`. */
export function applyPlacement(config: Record<string, unknown>, options: PlacementOptions, changes: string[]): void {
  if (options.replicas !== undefined && options.replicas !== config.num_replicas) {
    changes.push(replicasChange(config.num_replicas, options.replicas));
    config.num_replicas = options.replicas;
  }
  if (options.dropPlacement && config.placement != null) {
    changes.push(`placement: ${JSON.stringify(config.placement)} → none`);
    delete config.placement;
  }
  if (options.cluster === undefined && !options.tags?.length) return;
  config.placement = {
    ...((config.placement as object | null | undefined) ?? {}),
    ...(options.cluster === undefined ? {} : { cluster: options.cluster }),
    ...(options.tags?.length ? { tags: options.tags } : {}),
  };
  changes.push(`placement: ${JSON.stringify(config.placement)}`);
}
