import { adviceOf } from "../advice.ts";
import { linkTo, place } from "../place.ts";
import { inOwnZone } from "../texts.ts";
import { Command } from "./command.tsx";
import { Prose } from "./prose.tsx";

/** What to do, with a link to the view that helps, or else with the command. */
export function Advice({ hint }: { readonly hint: string }) {
  const { text, view, command } = adviceOf(hint);
  return (
    <>
      <p>
        <Prose text={inOwnZone(text)} />{" "}
        {view && place.value.path[0] !== view.path && <a href={linkTo([view.path])}>Open {view.name}</a>}
      </p>
      {command && <Command text={command} />}
    </>
  );
}
