import { options, render } from "preact";
import { App } from "./app.tsx";
import { prepareText } from "./display-text.ts";
import { takeTokenFromUrl } from "./token.ts";

const { vnode: next } = options;
options.vnode = (node) => {
  prepareText(node);
  next?.(node);
};

void takeTokenFromUrl().then(() => render(<App />, document.body));
