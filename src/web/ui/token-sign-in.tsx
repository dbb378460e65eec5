import { useState } from "preact/hooks";
import { Command } from "./parts/command.tsx";
import { Prose } from "./parts/prose.tsx";
import type { Trouble } from "./server.ts";
import { sentence } from "./texts.ts";
import { rejectedToken, signInWithToken } from "./token.ts";
import { useAction } from "./use-document.ts";

/** `refusal` has the command that prints the token. */
export function TokenSignIn({ refusal }: { readonly refusal: Trouble }) {
  const [pasted, setPasted] = useState("");
  const { run, isRunning, trouble } = useAction();
  const { message, hint } = trouble ?? rejectedToken.value ?? refusal;
  const [advice, command] = hint.split(/(?<=:) (?=(?:relight|sudo|kubectl) )/, 2);
  const signIn = async (): Promise<void> => {
    await signInWithToken(pasted);
    location.reload();
  };
  return (
    <main class="card sign-in with-token">
      <h1>Relight</h1>
      <form
        onSubmit={(event) => {
          event.preventDefault();
          void run(signIn);
        }}
      >
        <strong role="alert">
          <Prose text={sentence(message)} />
        </strong>
        <p>{advice}</p>
        {command && <Command text={command} />}
        <label>
          <span>URL or token</span>
          <input
            type="password"
            name="token"
            autocomplete="off"
            required
            value={pasted}
            onInput={({ currentTarget }) => setPasted(currentTarget.value)}
          />
        </label>
        <button type="submit" class="main" disabled={isRunning}>
          Sign in
        </button>
      </form>
    </main>
  );
}
