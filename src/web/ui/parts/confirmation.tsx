import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { useAction } from "../use-document.ts";
import { TroubleNote } from "./mark.tsx";

interface Props {
  /** What has to be typed. */
  readonly words: readonly string[];
  /** On the button. */
  readonly action: string;
  readonly children?: ComponentChildren;
  readonly onConfirm: (typed: readonly string[]) => Promise<void>;
}

/** Nothing is changed before somebody has typed what it is about. */
export function Confirmation({ words, action, children, onConfirm }: Props) {
  const [typed, setTyped] = useState<readonly string[]>(words.map(() => ""));
  const { run, isRunning, trouble } = useAction();
  const isRight = words.every((word, index) => typed[index] === word);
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
