import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { answeringServer, type MessageTrace } from "./direct-get.ts";

const trace = (name: string, types: readonly string[], hops?: number): MessageTrace => ({
  server: { name },
  ...(hops === undefined ? {} : { hops }),
  events: types.map((type) => ({ type })),
});

describe("the server that answered a request", () => {
  it("CV-10: is the one that got the request, if it did not forward it", () => {
    assert.equal(answeringServer([trace("n1", ["in"])]), "n1");
  });

  it("is the last one that got the request", () => {
    assert.equal(answeringServer([trace("n1", ["in", "eg"], 1), trace("n3", ["in"])]), "n3");
    assert.equal(answeringServer([trace("n3", ["in"]), trace("n1", ["in", "eg"], 1)]), "n3", "in any order");
  });

  it("CV-10: is unknown until all traces have arrived", () => {
    assert.equal(answeringServer([]), undefined);
    assert.equal(answeringServer([trace("n1", ["in", "eg"], 1)]), undefined);
    assert.equal(answeringServer([trace("n1", ["in", "eg", "eg"], 2), trace("n2", ["in"])]), undefined);
  });

  it("is unknown if somebody only listens to requests, or stores them", () => {
    const passing = trace("n1", ["in", "eg", "eg"], 2);
    assert.equal(answeringServer([passing, trace("n2", ["in", "eg"]), trace("n3", ["in"])]), "n3");
    assert.equal(answeringServer([passing, trace("n2", ["in", "js"]), trace("n3", ["in"])]), "n3");
    // n1 answered, or nobody did.
    assert.equal(answeringServer([trace("n1", ["in", "eg"], 1), trace("n2", ["in", "eg"])]), null);
    assert.equal(
      answeringServer([passing, trace("n2", ["in"]), trace("n3", ["in"])]),
      null,
      "two that may have answered",
    );
  });
});
