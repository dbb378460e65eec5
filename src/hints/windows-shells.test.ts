import assert from "node:assert/strict";
import { it } from "node:test";
import { quotedOnWindows, usersShell } from "./windows-shells.ts";

it("quotes an argument for cmd.exe and for PowerShell", () => {
  for (const [text, cmd, powershell] of [
    ["C:\\backups\\nats", "C:\\backups\\nats", "C:\\backups\\nats"],
    ["$G/ORDERS", '"$G/ORDERS"', "'$G/ORDERS'"],
    ["C:\\my files\\", '"C:\\my files\\\\"', "'C:\\my files\\'"],
    [`it's "a" & b`, `"it's ""a"" & b"`, `'it''s "a" & b'`],
    ["%PATH%", '^%"PATH"^%', "'%PATH%'"],
    ["", '""', "''"],
  ] as const) {
    assert.deepEqual([quotedOnWindows(text, "cmd"), quotedOnWindows(text, "powershell")], [cmd, powershell]);
  }
});

it("tells the shells of Windows apart", () => {
  const shells = [{}, { PSModulePath: "a;b;c" }, { PSModulePath: "a;b;c", PROMPT: "$P$G" }, { SHELL: "bash" }];
  assert.deepEqual(
    shells.map((env) => usersShell({ platform: "win32", env })),
    ["cmd", "powershell", "cmd", "posix"],
  );
});
