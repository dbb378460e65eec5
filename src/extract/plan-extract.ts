import { join } from "node:path";
import { isStreamName } from "../formats/directory/backup-json.ts";
import type { StreamConfig } from "../jetstream/api-types.ts";
import { versionRules } from "../jetstream/version-rules.ts";
import { runChecks } from "../restore/plan/plan-checks.ts";
import { extractChecks, globalAccount, remembersOrigins } from "./extract-checks.ts";
import type { ExtractPlan, ExtractPlanOptions, ExtractSource, Self, StoreState } from "./extract-plan.ts";
import { extractedConfig, settleConsumer } from "./extracted-config.ts";
import { jetStreamDirectory, streamsDirectory } from "./store-layout.ts";

/** Plans an extraction, and finds every reason why it would fail or lose something. Pure. */
export function planExtract(
  source: ExtractSource,
  store: StoreState,
  options: ExtractPlanOptions,
  self: Self,
): ExtractPlan {
  const { facts } = source;
  const { version } = options;
  const account = options.account ?? globalAccount;
  const { config, subjectRules, changes, lostOfSources } = extractedConfig(source, options);
  const stream = config.name;
  const rules = version && versionRules(version);
  const emptyAs29 = rules !== undefined && !rules.readsDeletes && facts.messages === 0;
  // Every edit leaves out consumers with invalid names.
  const consumers = facts.consumers.filter(({ name }) => isStreamName(name));
  for (const { name } of facts.consumers) {
    if (!isStreamName(name)) changes.push(`consumer "${name}" is skipped: invalid name`);
  }
  for (const consumer of consumers) {
    changes.push(
      ...settleConsumer(consumer.config, version).changes.map((change) => `consumer "${consumer.name}": ${change}`),
    );
  }
  const restoredOrigins = originsTogether(config, options);
  const found = runChecks(extractChecks, {
    source,
    store,
    options,
    self,
    account,
    config,
    lostOfSources,
    restoredOrigins,
  });
  return {
    action: found.refusals.length > 0 ? "refuse" : "extract",
    stream,
    account,
    path: join(store.directory, jetStreamDirectory, account, streamsDirectory, stream),
    directory: store.directory,
    format: facts.format,
    config,
    created: source.created ?? new Date(source.now).toISOString(),
    owner: self?.uid === 0 && store.owner && store.owner.uid !== 0 ? store.owner : undefined,
    // With an index, an encrypted server leaves the blocks in plaintext. Only an index that a server has written without a
    // key rules that out: an empty store may belong to either kind. Not for 2.9: it would not update the index, and after
    // an upgrade the server would trust it.
    index: store.indexed && !store.encrypted && (rules?.readsDeletes ?? true),
    emptyAs29,
    subjectRules,
    restoredOrigins,
    changes,
    notes: found.warnings,
    refusals: found.refusals,
    expected: {
      messages: facts.messages,
      firstSequence: facts.firstSequence,
      lastSequence: facts.lastSequence,
      streamLastSequence: facts.streamLastSequence,
      consumers: consumers.map((consumer) => consumer.name),
    },
  };
}

/** Last sequences of origins that are extracted in the same run: see formats/archive/source-progress.ts. */
function originsTogether(config: StreamConfig, options: ExtractPlanOptions): ExtractPlan["restoredOrigins"] {
  if (!remembersOrigins(options)) return undefined;
  const origins = (config.sources ?? []).flatMap(({ name, external }) => {
    const last = external ? undefined : options.together?.get(name);
    return last === undefined ? [] : [[name, last] as const];
  });
  return origins.length > 0 ? Object.fromEntries(origins) : undefined;
}
