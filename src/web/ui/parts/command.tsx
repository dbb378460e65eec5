import { useRef, useState } from "preact/hooks";

/** A command line to copy. */
export function Command({ text }: { readonly text: string }) {
  const code = useRef<HTMLElement>(null);
  const [said, say] = useState("");
  const copy = async (): Promise<void> => {
    try {
      await navigator.clipboard.writeText(text);
      say("Copied");
    } catch {
      // Browsers give the clipboard only to pages with TLS, or of this machine.
      if (code.current) getSelection()?.selectAllChildren(code.current);
      say("Clipboard unavailable. Copy the selected command manually.");
    }
  };
  return (
    <p class="command">
      <code ref={code}>{text}</code>
      <button type="button" onClick={copy}>
        Copy<span class="unseen"> the command</span>
      </button>
      <span role="status">{said}</span>
    </p>
  );
}
