import { setFlagsFromString } from "node:v8";

/** Each flag of V8 that Relight changes while it runs, with V8's default. All concern only the garbage collector. */
const flags = {
  smallYoungSpace: ["--semi-space-growth-factor=1", "--semi-space-growth-factor=2"],
  earlyCollection: ["--heap-growing-percent=40", "--heap-growing-percent=0"],
  exposedCollector: ["--expose-gc", "--no-expose-gc"],
  foregroundSweeping: ["--no-concurrent-array-buffer-sweeping", "--concurrent-array-buffer-sweeping"],
} as const;

/** The flag holds for the whole process. */
export const setV8Flag = (name: keyof typeof flags): void => setFlagsFromString(flags[name][0]);

/** V8 accepts compiled code only under the flags that it was saved with, and a process starts with the defaults. */
export function resetV8Flags(): void {
  for (const [, usual] of Object.values(flags)) setFlagsFromString(usual);
}
