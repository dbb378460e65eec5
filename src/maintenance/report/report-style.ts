/** Verdicts differ in pattern as well as in colour, so that they survive a black-and-white printer. */
export const reportStyle = `
@page { size: A4; margin: 15mm; }
* { box-sizing: border-box; print-color-adjust: exact; -webkit-print-color-adjust: exact; }
body { max-width: 60rem; margin: 2rem auto; padding: 0 1rem; color: #1b1f24; background: #fff;
  font: 14px/1.45 system-ui, sans-serif; overflow-wrap: anywhere; }
h1 { margin: 0 0 .5rem; font-size: 1.6rem; }
h2 { margin: 1.8rem 0 .5rem; font-size: 1.15rem; break-after: avoid; }
h3 { margin: 0; font-size: 1rem; }
p { margin: .35rem 0; }
dl { display: grid; grid-template-columns: max-content 1fr; gap: .1rem 1rem; margin: .5rem 0; }
dt, th, .soft { color: #57606a; }
dd { margin: 0; }
table { width: 100%; border-collapse: collapse; }
th, td { padding: .25rem .75rem .25rem 0; border-bottom: 1px solid #d8dee4; text-align: left; vertical-align: top; }
th { font-weight: 600; overflow-wrap: normal; }
td.short { overflow-wrap: normal; }
tr, section { break-inside: avoid; }
time { white-space: nowrap; }
.verdict { font-weight: 700; }
.verdict.met { color: #116329; }
.verdict.missed { color: #a40e26; }
.verdict.unknown { color: #7d4e00; }
.result { margin: 1rem 0; padding: .6rem .8rem; border: 2px solid; border-radius: 4px; font-size: 1.05rem; }
section { padding: .55rem 0; border-top: 1px solid #d8dee4; }
section header { display: flex; justify-content: space-between; gap: 1rem; }
section header .verdict { flex: none; }
.timeline, .marks, .axis { position: relative; }
.timeline { height: 14px; outline: 1px solid #8c959f; }
.marks, .axis { height: 15px; font-size: 11px; line-height: 15px; }
.timeline i, .marks b, .axis span { position: absolute; top: 0; }
.timeline i { height: 100%; min-width: 2px; }
.marks b { transform: translateX(-50%); }
.axis span { padding-left: 2px; border-left: 1px solid #8c959f; color: #57606a; white-space: nowrap; }
i.met { background: #a7e3b5; }
i.missed { z-index: 2; background: #a40e26; }
i.unknown { z-index: 1; background: repeating-linear-gradient(135deg, #fff 0 3px, #9a6700 3px 4px); }
.legend span { margin-right: 1rem; white-space: nowrap; }
.legend i { display: inline-block; width: 1.5em; height: .9em; outline: 1px solid #8c959f; vertical-align: -.1em; }
b.bad { color: #a40e26; }
@media print { body { max-width: none; margin: 0; padding: 0 1px; font-size: 10pt; } }
`;
