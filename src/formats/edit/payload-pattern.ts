import { RE2JS, RE2JSException } from "re2js";
import { RelightError } from "../../errors.ts";
import { boundedExpression } from "./bounded-expression.ts";
import type { MessageSelection, PayloadPattern, PayloadSources } from "./message-filter.ts";

/**
 * Compiles a payload filter. A pattern in Go's RE2 syntax matches what it matches in the `nats` CLI, in linear time.
 * Any other is a JavaScript expression, for backreferences and lookaround. Throws USAGE if it is neither.
 */
export function compilePayloadPattern(source: string): PayloadPattern {
  try {
    return linearPattern(source, RE2JS.compile(source));
  } catch (error) {
    if (!(error instanceof RE2JSException)) throw error;
    return backtrackingPattern(source);
  }
}

function linearPattern(source: string, re2: RE2JS): PayloadPattern {
  const bounded = boundedExpression(source);
  return {
    source,
    isLinear: true,
    matches(text, bytes) {
      const fitsV8 = bounded !== undefined && text.length <= bounded.maxLength;
      if (fitsV8 && !bounded.matchesInvalidBytes) return bounded.expression.test(text);
      // Go reads each invalid byte as one character, whereas TextDecoder replaces a truncated sequence as a whole.
      if (text.includes("\ufffd")) return re2.test(bytes);
      return (fitsV8 ? bounded.expression : re2).test(text);
    },
  };
}

/** Accepts leading flags such as `(?i)`, as in Go. */
function backtrackingPattern(source: string): PayloadPattern {
  const [, flags = "", body = source] = /^\(\?([ims]+)\)(.*)$/s.exec(source) ?? [];
  try {
    const expression = new RegExp(body, `${flags}u`);
    return { source, isLinear: false, matches: (text) => expression.test(text) };
  } catch (cause) {
    throw new RelightError("USAGE", (cause as Error).message, { cause });
  }
}

export const compilePayloadFilters = ({ payloads, excludePayloads }: PayloadSources): MessageSelection => ({
  payloads: payloads?.map(compilePayloadPattern),
  excludePayloads: excludePayloads?.map(compilePayloadPattern),
});
