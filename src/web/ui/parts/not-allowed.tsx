/** Stands in the place of a button that this page does not offer, and names the setting that would. */
export function NotAllowed({ action, change }: { readonly action: string; readonly change: string }) {
  return (
    <p class="soft">
      {action} is disabled in the web UI. To enable it, create a users file with{" "}
      <code>relight web user NAME &gt;&gt; users</code>. Then set <code>users_file: users</code> and{" "}
      <code>allow: [{change}]</code> under <code>web</code> in the configuration file, and sign in to the agent's web
      UI.
    </p>
  );
}
