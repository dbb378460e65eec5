// All text passes here on its way into the page, so no component has to remember either rule:
//
// - Invisible characters are escaped. A name could reverse the text around it, or look like another name.
// - Times in the server's sentences are converted to the browser's time zone, so a page never mixes two zones.
//   Commands and user data keep their times: see `isVerbatim`.

import { type ComponentChildren, Fragment, type VNode } from "preact";
import { visibleText } from "../../text/visible-text.ts";
import { inOwnZone } from "./texts.ts";

type TextNode = VNode<{ title?: unknown; "data-verbatim"?: unknown }>;

/** Applies to the element's own text, and not to that of elements inside it. */
const isVerbatim = ({ type, props }: TextNode): boolean =>
  type === "code" || type === "pre" || type === "bdi" || props["data-verbatim"] !== undefined;

function displayChild(child: unknown, convertsTimes: boolean): unknown {
  if (Array.isArray(child)) return child.map((item) => displayChild(item, convertsTimes));
  if (typeof child !== "string") return child;
  return (convertsTimes ? inOwnZone(child) : child).replace(/[^\t\r\n]+/g, visibleText);
}

/** Preact's `options.vnode` hook. */
export function prepareText(node: TextNode): void {
  const { type, props } = node;
  if (typeof type !== "string" && type !== Fragment) return;
  const convertsTimes = !isVerbatim(node);
  props.children = displayChild(props.children, convertsTimes) as ComponentChildren;
  if (convertsTimes && typeof props.title === "string") props.title = inOwnZone(props.title);
}
