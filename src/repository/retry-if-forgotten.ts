import { isRelightError } from "../errors.ts";

/** An attempt fails only if yet another snapshot is forgotten while it runs. */
const attempts = 10;

/** Runs `work`, and retries if a snapshot is forgotten between being listed and being read. */
export async function retryIfForgotten<Result>(work: () => Promise<Result>): Promise<Result> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await work();
    } catch (error) {
      if (attempt === attempts || !isRelightError(error, "OBJECT_MISSING")) throw error;
    }
  }
}
