/** Payloads on which Go's and JavaScript's regular expressions tend to disagree. The letters are bytes. */
export const awkwardPayloads: readonly Uint8Array[] = [
  "",
  "needle",
  "a NEEDLE b",
  "a\nb",
  "a\rb",
  "a\xe2\x80\xa8b", // U+2028
  "a\xc2\xa0b", // A no-break space.
  "a\vb",
  "a b",
  "a\xffb",
  "a\xe2\x82b", // A truncated character.
  "a\xed\xa0\x80b", // A surrogate.
  "a\xef\xbf\xbdb", // U+FFFD itself.
  "a\xf0\x9f\x98\x80b",
  "\0\xffneedle\xfe",
  "\xe2\x84\xaa", // The Kelvin sign.
  "\xc3\x9cBER \xce\xb1",
  'id-4711:"x"\n',
].map((text) => new Uint8Array(Buffer.from(text, "latin1")));

/** Patterns with the indexes of the payloads that they match in Go. A full test checks them against the `nats` CLI. */
export const goMatches: readonly (readonly [pattern: string, indexes: readonly number[]])[] = [
  ["needle", [1, 14]],
  [".*needle.*", [1, 14]],
  ["(?i)needle", [1, 2, 14]],
  ["n(?i:EE)dle", [1, 14]],
  ["^$", [0]],
  ["^a.b$", [4, 5, 6, 7, 8, 9, 12, 13]],
  ["(?s)^a.b$", [3, 4, 5, 6, 7, 8, 9, 12, 13]],
  ["^a..b$", [10]],
  ["^a[^x]{3}b$", [11]],
  ["a\\sb", [3, 4, 8]],
  ["a\\Sb", [5, 6, 7, 9, 12, 13]],
  ["(?m)^b$", [3]],
  ['"$', []],
  ['(?m)"$', [17]],
  ["\\Aneedle\\z", [1]],
  ["\\bneedle\\b", [1, 14]],
  ["\\xff", []],
  ["\\x{fffd}", [9, 10, 11, 12, 14]],
  ["\\x00", [14]],
  ["[^ -~]", [3, 4, 5, 6, 7, 9, 10, 11, 12, 13, 14, 15, 16, 17]],
  ["(?i)k", [15]],
  ["(?i)\\w\\b", [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 16, 17]],
  ["(?i)über", [16]],
  ["\\p{Greek}", [16]],
  ["[[:upper:]]{6}", [2]],
  ['id\\-\\d+\\:\\"', [17]],
  ['\\Q:"x\\E', [17]],
  ["(?P<n>\\d{4})|(e+)+d", [1, 14, 17]],
];
