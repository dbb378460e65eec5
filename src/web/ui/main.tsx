import { type ComponentChildren, options, render } from "preact";
import { visibleText } from "../../text/visible-text.ts";
import { App } from "./app.tsx";
import { takeTokenFromUrl } from "./token.ts";

// A name could turn the direction of the text around it, or look like another name. All text passes here.
function shown(child: unknown): unknown {
  if (typeof child === "string") return child.replace(/[^\t\r\n]+/g, visibleText);
  return Array.isArray(child) ? child.map(shown) : child;
}

const { vnode: next } = options;
options.vnode = (node) => {
  if (typeof node.type === "string") node.props.children = shown(node.props.children) as ComponentChildren;
  next?.(node);
};

void takeTokenFromUrl().then(() => render(<App />, document.body));
