import { useState } from "preact/hooks";
import type { Trouble } from "./server.ts";

export interface Action {
  readonly isRunning: boolean;
  /** Why the last attempt failed. */
  readonly trouble: Trouble | undefined;
  readonly run: (work: () => Promise<void>) => Promise<void>;
}

/** Something that a person starts, once at a time. */
export function useAction(): Action {
  const [state, setState] = useState<Omit<Action, "run">>({ isRunning: false, trouble: undefined });
  return {
    ...state,
    async run(work) {
      if (state.isRunning) return;
      setState({ isRunning: true, trouble: undefined });
      const trouble = await work().then(
        () => undefined,
        (error: Trouble) => error,
      );
      setState({ isRunning: false, trouble });
    },
  };
}
