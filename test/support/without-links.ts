import files from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { mock } from "node:test";

/** Until it is disposed of, this process gets the answer of a volume without hard links. */
export function withoutLinks(code = "EPERM"): Disposable {
  const link = mock.method(files, "link", async () => {
    throw Object.assign(new Error(`${code}: link`), { code, syscall: "link" });
  });
  syncBuiltinESMExports();
  return {
    [Symbol.dispose]: () => {
      link.mock.restore();
      syncBuiltinESMExports();
    },
  };
}
