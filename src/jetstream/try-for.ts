import { setTimeout as sleep } from "node:timers/promises";
import { isRelightError } from "../errors.ts";

/** Repeats a request for up to `ms` while the server answers with one of these temporary `err_code`s. */
export async function tryFor<T>(ms: number, passing: readonly unknown[], request: () => Promise<T>): Promise<T> {
  const until = Date.now() + ms;
  for (;;) {
    try {
      return await request();
    } catch (error) {
      if (!isRelightError(error) || !passing.includes(error.context.errCode) || Date.now() >= until) throw error;
      await sleep(100);
    }
  }
}
