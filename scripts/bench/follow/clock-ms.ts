/** The same in all threads, in ms. */
export const clockMs = (): number => Number(process.hrtime.bigint()) / 1e6;
