/** A limit of a stream's configuration as a number to compare with. Servers write 0 or -1 for "none". */
export const limitOf = (value: unknown): number => (Number(value) > 0 ? Number(value) : Number.POSITIVE_INFINITY);
