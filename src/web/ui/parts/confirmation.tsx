import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import type { Trouble } from "../server.ts";
import { useAction } from "../use-document.ts";
import { TroubleNote } from "./mark.tsx";

interface Props {
  /** What has to be typed. */
  readonly words: readonly string[];
  /** On the button. */
  readonly action: string;
  readonly children?: ComponentChildren;
  readonly onConfirm: (typed: readonly string[]) => Promise<void>;
  /** Requests a new plan. Its button replaces the form once the server has refused the plan as outdated. */
  readonly onRenew?: (() => Promise<void>) | undefined;
}

/** Nothing is changed before somebody has typed what it is about. */
export function Confirmation({ words, action, children, onConfirm, onRenew }: Props) {
  const [typed, setTyped] = useState<readonly string[]>(words.map(() => ""));
  const { run, isRunning, trouble } = useAction();
  const isRight = words.every((word, index) => typed[index] === word);
  if (onRenew && trouble?.code === "PLAN_OUTDATED") return <Outdated refusal={trouble} onRenew={onRenew} />;
  return (
    <form
      class="confirmation"
      onSubmit={(event) => {
        event.preventDefault();
        if (isRight) void run(() => onConfirm(typed));
      }}
    >
      {children}
      {words.map((word, index) => (
        <label key={word}>
          <span>
            Type <code>{word}</code> to confirm
          </span>
          <input
            type="text"
            autocomplete="off"
            autocapitalize="off"
            spellcheck={false}
            value={typed[index] ?? ""}
            onInput={({ currentTarget: { value } }) => setTyped(typed.with(index, value))}
          />
        </label>
      ))}
      <button type="submit" class="main" disabled={!isRight || isRunning}>
        {action}
      </button>
      <TroubleNote trouble={trouble} />
    </form>
  );
}

function Outdated({ refusal, onRenew }: { readonly refusal: Trouble; readonly onRenew: () => Promise<void> }) {
  const { run, isRunning, trouble } = useAction();
  return (
    <div class="confirmation">
      <TroubleNote trouble={trouble ?? refusal} />
      <button type="button" class="main" disabled={isRunning} onClick={() => run(onRenew)}>
        {isRunning ? "Planning …" : "Create a new plan"}
      </button>
    </div>
  );
}
