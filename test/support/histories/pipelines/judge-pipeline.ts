// The oracle of the pipelines. It imports nothing, so it cannot share a mistake with Relight.

/** What a restore's plan says that a consumer may receive again. */
export interface RedeliveryBound {
  /** Restored messages of any kind. The consumer may have processed them between the backup and the disaster. */
  readonly maxRestored: number;
  /** Messages that it had acknowledged before the backup. */
  readonly maxAcknowledged: number;
  /** The lowest sequence among the acknowledged messages. */
  readonly fromSequence: number;
}

/** What the application saw on the restored servers. */
export interface PipelineEvidence {
  /** How many events the input stream had acknowledged before the backup began. */
  readonly eventsBeforeBackup: number;
  /** The events up to the restored input stream's last sequence, including those that a queue has dropped. */
  readonly restoredEvents: readonly number[];
  /** The objects that restored messages and keys refer to. */
  readonly references: readonly string[];
  /** The objects that were intact before any worker ran. */
  readonly restoredObjects: readonly string[];
  readonly steps: readonly StepEvidence[];
}

export interface StepEvidence {
  readonly consumer: string;
  /** The events in the step's output after the drain. */
  readonly outputEvents: readonly number[];
  /** The last sequence of the step's input, as it was restored. */
  readonly restoredEnd: number;
  /** Sequences of the step's input, each once. */
  readonly acknowledgedBeforeBackup: readonly number[];
  readonly deliveredAfterRestore: readonly number[];
  readonly bound: RedeliveryBound;
}

export interface Violation {
  /** `error`: a command failed, or the workers did not drain. */
  readonly kind: "lost input" | "skipped work" | "missing object" | "unplanned redelivery" | "error";
  readonly text: string;
}

/** Pure. */
export function judgePipeline(evidence: PipelineEvidence): readonly Violation[] {
  const { eventsBeforeBackup, restoredEvents, references, restoredObjects, steps } = evidence;
  const violations: Violation[] = [];
  if (restoredEvents.length < eventsBeforeBackup) {
    const text = `${restoredEvents.length} events were restored, but ${eventsBeforeBackup} preceded the backup`;
    violations.push({ kind: "lost input", text });
  }
  const missingObjects = without(references, restoredObjects);
  if (missingObjects.length > 0) {
    const text = `${missingObjects.length} of ${new Set(references).size} referenced objects were not restored`;
    violations.push({ kind: "missing object", text });
  }
  for (const step of steps) {
    const skipped = without(restoredEvents, step.outputEvents);
    if (skipped.length > 0) {
      const text = `${skipped.length} of ${restoredEvents.length} events never reached the output of ${step.consumer}`;
      violations.push({ kind: "skipped work", text: `${text}: ${abbreviate(skipped)}` });
    }
    violations.push(...findExceededBounds(step).map((text): Violation => ({ kind: "unplanned redelivery", text })));
  }
  return violations;
}

function findExceededBounds(step: StepEvidence): readonly string[] {
  const { consumer, deliveredAfterRestore, restoredEnd, bound } = step;
  const exceeded: string[] = [];
  const restored = deliveredAfterRestore.filter((sequence) => sequence <= restoredEnd).length;
  if (restored > bound.maxRestored) {
    exceeded.push(`${consumer} received ${restored} restored messages, but the plan allowed ${bound.maxRestored}`);
  }
  const repeated = findRedeliveries(step);
  if (repeated.length > bound.maxAcknowledged || repeated.some((sequence) => sequence < bound.fromSequence)) {
    const actual = `${consumer} received ${repeated.length} acknowledged messages again (${abbreviate(repeated)})`;
    exceeded.push(`${actual}, but the plan allowed ${bound.maxAcknowledged} from sequence ${bound.fromSequence}`);
  }
  return exceeded;
}

/** The sequences that were acknowledged before the backup began, and delivered again after the restore. Pure. */
export function findRedeliveries({ acknowledgedBeforeBackup, deliveredAfterRestore }: StepEvidence): readonly number[] {
  return deliveredAfterRestore.filter((sequence) => acknowledgedBeforeBackup.includes(sequence));
}

const without = <Item>(items: readonly Item[], removed: readonly Item[]): readonly Item[] =>
  [...new Set(items)].filter((item) => !removed.includes(item));

const abbreviate = (numbers: readonly number[]): string =>
  numbers.slice(0, 8).join(", ") + (numbers.length > 8 ? ", ..." : "");
