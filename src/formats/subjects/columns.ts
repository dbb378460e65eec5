type Column = Uint8Array | Uint16Array | Int32Array | Uint32Array | Float64Array | BigInt64Array;

/** Large buffers wait long for the garbage collector, so this frees them at once. The columns are empty afterwards. */
export function freeColumns(...columns: readonly Column[]): void {
  for (const { buffer } of columns) (buffer as ArrayBuffer).transfer(0);
}

/** Moves a column into a larger one. */
export function grown<Kind extends Column>(old: Kind, larger: Kind): Kind {
  larger.set(old as never);
  freeColumns(old);
  return larger;
}
