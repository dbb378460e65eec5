import assert from "node:assert/strict";
import { it } from "node:test";
import { examine } from "../../src/cluster/doctor/examine.ts";
import type { Background, Severity } from "../../src/cluster/doctor/finding.ts";
import type { Probe } from "../../src/cluster/state/cluster-state.ts";
import { sketchClusterState } from "./sketch-cluster.ts";
import { now } from "./sketch-health.ts";

/** A sketched cluster, and what the doctor must find in it. */
export interface DoctorCase {
  readonly title: string;
  readonly later: Probe;
  /** The same, unless it is said. */
  readonly earlier?: Probe | null;
  readonly background?: Partial<Background>;
  readonly id: string;
  readonly severity: Severity;
  readonly evidence: RegExp;
}

/** Declares a test for each case. */
export function itFinds(cases: readonly DoctorCase[]): void {
  for (const { title, later, earlier = later, background, id, severity, evidence } of cases) {
    it(`${id}: ${title}`, () => {
      const { findings } = examine(sketchClusterState(later, earlier), { now, ...background });
      const found = findings.filter((finding) => finding.id === id);
      assert.ok(
        found.some((finding) => finding.severity === severity && finding.evidence.some((line) => evidence.test(line))),
        JSON.stringify(found, undefined, 1),
      );
      for (const finding of findings)
        assert.ok(finding.evidence.length > 0 && finding.hint.endsWith("."), finding.title);
    });
  }
}
