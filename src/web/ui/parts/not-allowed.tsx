/** Stands in the place of a button that this page does not offer, and names the setting that would. */
export function NotAllowed({ action, change }: { readonly action: string; readonly change: string }) {
  return (
    <p class="soft">
      {action} is not allowed on this page. To allow it, put <code>allow: [{change}]</code> below <code>page</code> in
      the agent's file.
    </p>
  );
}
