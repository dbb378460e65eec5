import { useState } from "preact/hooks";
import { TroubleNote } from "./parts/mark.tsx";
import { callApi } from "./server.ts";
import { useAction } from "./use-document.ts";

export function SignIn() {
  const [user, setUser] = useState("");
  const [password, setPassword] = useState("");
  const { run, isRunning, trouble } = useAction();
  const signIn = async (): Promise<void> => {
    await callApi("session", { method: "POST", body: { user, password } });
    location.reload();
  };
  return (
    <main class="card sign-in">
      <h1>Relight</h1>
      <form
        onSubmit={(event) => {
          event.preventDefault();
          void run(signIn);
        }}
      >
        <label>
          <span>User name</span>
          <input
            type="text"
            name="user"
            autocomplete="username"
            autocapitalize="off"
            required
            value={user}
            onInput={({ currentTarget }) => setUser(currentTarget.value)}
          />
        </label>
        <label>
          <span>Password</span>
          <input
            type="password"
            name="password"
            autocomplete="current-password"
            required
            value={password}
            onInput={({ currentTarget }) => setPassword(currentTarget.value)}
          />
        </label>
        <button type="submit" class="main" disabled={isRunning}>
          Sign in
        </button>
        <TroubleNote trouble={trouble} />
      </form>
    </main>
  );
}
