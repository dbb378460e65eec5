import type { RefObject } from "preact";
import { useEffect, useState } from "preact/hooks";

export interface VisibleRows {
  readonly first: number;
  /** The one behind the last. */
  readonly end: number;
  /** Of one row, in pixels. */
  readonly height: number;
}

/** Rows are added and removed in such blocks, not with each pixel. */
const block = 16;

/** Which rows of a table the window shows, and some around them. All have the same height, which the style decides. */
export function useVisibleRows(body: RefObject<HTMLElement | null>, count: number): VisibleRows {
  const [visible, setVisible] = useState<VisibleRows>({ first: 0, end: 3 * block, height: 44 });
  useEffect(() => {
    const look = (): void => {
      const element = body.current;
      if (!element) return;
      const height = element.querySelector<HTMLElement>("[aria-rowindex]")?.offsetHeight || 44;
      const above = Math.floor(-element.getBoundingClientRect().top / height / block);
      const first = Math.max(0, above - 1) * block;
      const end = (above + Math.ceil(innerHeight / height / block) + 2) * block;
      setVisible((last) =>
        last.first === first && last.end === end && last.height === height ? last : { first, end, height },
      );
    };
    look();
    addEventListener("scroll", look, { passive: true });
    addEventListener("resize", look);
    return () => {
      removeEventListener("scroll", look);
      removeEventListener("resize", look);
    };
  }, [body]);
  const end = Math.max(0, Math.min(visible.end, count));
  return { ...visible, end, first: Math.min(visible.first, end) };
}
