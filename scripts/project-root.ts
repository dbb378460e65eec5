import { dirname } from "node:path";

/** The directory of the checkout. */
export const root: string = dirname(import.meta.dirname);
