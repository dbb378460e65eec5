import { adviceOf } from "../advice.ts";
import { linkTo, place } from "../place.ts";
import { Command } from "./command.tsx";
import { Prose } from "./prose.tsx";

/** What to do, with its command and a link to the view that helps. */
export function Advice({ hint, code }: { readonly hint: string; readonly code?: string | undefined }) {
  const { text, view, command } = adviceOf(hint, code);
  return (
    <>
      <p>
        <Prose text={text} />
      </p>
      {command && <Command text={command} />}
      {view && place.value.path[0] !== view.path && <a href={linkTo([view.path])}>Open {view.name}</a>}
    </>
  );
}
