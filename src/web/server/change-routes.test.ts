import assert from "node:assert/strict";
import { describe, it, mock } from "node:test";
import { changeRoutes } from "./change-routes.ts";
import type { Ask } from "./read-routes.ts";

/** Returns the arguments that reach a service, or the error code. A rejected request must not reach any service. */
async function post(path: string, body: object, allow: string[] = [], user: string | null = "ann") {
  const service = mock.fn(async (..._: unknown[]) => {});
  const services = {
    restore: { begin: service, plan: service, planIncident: service },
    recovery: { begin: service },
    release: service,
  };
  const ask = { body, services, session: { user, allow }, view: { facts: {} }, work: () => ({ backUpNow: service }) };
  const route = changeRoutes.find((route) => route.method === "POST" && route.path === `/api/${path}`)!;
  try {
    await route.answer(ask as unknown as Ask);
    return service.mock.calls[0]!.arguments;
  } catch (error) {
    assert.equal(service.mock.callCount(), 0);
    return (error as { code: string }).code;
  }
}

const stream = { account: "APP", stream: "S", at: null };
const defaults = {
  ...stream,
  others: [],
  as: null,
  replace: false,
  merge: false,
  append: undefined,
  keepOrder: false,
  tail: false,
};

describe("the routes that change something", () => {
  it("require a signed-in user with the matching permission", async () => {
    for (const [path, needed, other, body] of [
      ["restore", "restore", "recover", { plan: "p", confirm: "S" }],
      ["release", "restore", "recover", { incident: "i", plan: "p", confirm: "2 streams" }],
      ["recover", "recover", "restore", { plan: "p", confirm: ["n3"] }],
    ] as const) {
      assert.equal(await post(path, body), "NOT_ALLOWED");
      assert.equal(await post(path, body, [other]), "NOT_ALLOWED");
      assert.equal(await post(path, body, [needed], null), "NOT_ALLOWED");
      assert.deepEqual((await post(path, { ...body, user: "bob" }, [needed])).slice(0, 2), [body, "ann"]);
    }
    assert.equal(await post("backups", {}), "NOT_ALLOWED");
    assert.deepEqual(await post("backups", {}, ["restore"]), []);
  });

  it("never fill in a missing plan, scope or confirmation", async () => {
    for (const [path, body] of [
      ["restore", { plan: "p" }],
      ["restore", { plan: "", confirm: "S" }],
      ["recover", { plan: null, confirm: ["n3"] }],
      ["release", { ...stream, plan: "p" }],
      ["release", { ...stream, confirm: "S" }],
      ["release", { stream: "S", plan: "p", confirm: "S" }],
      ["release", { incident: true, plan: "p", confirm: "2 streams" }],
    ] as const)
      assert.equal(await post(path, body, ["restore", "recover"]), "USAGE", JSON.stringify(body));
    assert.deepEqual(await post("recover", { plan: "p", confirm: "C" }, ["recover"]), [
      { plan: "p", confirm: [] },
      "ann",
    ]);
    assert.deepEqual(await post("release", { ...stream, plan: "p", confirm: "x" }, ["restore"]), [
      { account: "APP", stream: "S", plan: "p", confirm: "x" },
      "ann",
    ]);
  });

  it("plan only the options that were explicitly requested", async () => {
    const planned = async (options: object) => (await post("restore/plan", { ...stream, ...options }))[0];
    assert.deepEqual(await planned({ replace: "false", merge: 1, tail: "no", keepOrder: 1, append: true }), defaults);
    for (const options of [
      { replace: true, others: ["T"], tail: true },
      { merge: true, append: false, keepOrder: true },
      { account: "", as: "COPY", at: "2020-01-01T00:00:00.000Z" },
    ])
      assert.deepEqual(await planned(options), { ...defaults, ...options });
  });

  it("reject conflicting options and invalid names", async () => {
    for (const options of [
      { merge: true, replace: true },
      { merge: true, as: "COPY" },
      { others: ["T"], as: "COPY" },
      { others: ["T", "*"] },
      { others: "T" },
      { as: "a.b" },
      { keepOrder: true },
      { at: undefined },
    ])
      assert.equal(await post("restore/plan", { ...stream, ...options }), "USAGE", JSON.stringify(options));
  });

  it("limit an undo to a merge of the selected key or consumer", async () => {
    for (const key of ["a.*", "a.>", ""])
      assert.equal(await post("undo/plan", { ...stream, stream: "KV_a", key }), "USAGE");
    for (const scope of [{ stream: "KV_a", key: "a" }, { stream: "OBJ_a", key: "a>b" }, { consumer: "c" }]) {
      const [request] = await post("undo/plan", { ...stream, ...scope, replace: true, others: ["T"] });
      assert.deepEqual(request, {
        ...defaults,
        merge: true,
        isUndo: true,
        key: undefined,
        revision: undefined,
        consumer: undefined,
        ...scope,
      });
    }
    assert.equal((await post("undo/plan", { incident: "i" }))[0], "i");
  });
});
