import { Kernels } from "../formats/kernels/kernels.ts";

/** Most archives need some 10 MiB; an archive with a giant message needs more, which is not kept. */
const keptBytes = 48 * 1024 * 1024;

let kept: Kernels | undefined;

/**
 * Kernels for one task of a worker. They reuse the memory of the last task unless that is too large. Each worker uses
 * one kind only.
 */
export function taskKernels(options: { readonly shared?: boolean } = {}): Kernels {
  if (kept && kept.memoryBytes <= keptBytes) kept.reset();
  else kept = Kernels.create(options);
  return kept;
}
