import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { appendFileSync, cpSync, readFileSync, writeFileSync } from "node:fs";
import { devNull } from "node:os";
import { dirname, join } from "node:path";
import { describe, it } from "node:test";
import { parse, parseAllDocuments } from "yaml";
import { keys } from "../../src/agent/configuration/keys.ts";
import { secretNames } from "../../src/agent/configuration/kinds.ts";
import { type AgentSettings, readSettings } from "../../src/agent/configuration/settings.ts";
import { valuesText } from "../../src/cli/setup/service-files.ts";
import { version } from "../../src/cli/version.ts";
import { ExitCode } from "../../src/errors.ts";
import { pathWithKubernetes } from "../../test/support/kubernetes/find-programs.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { isLong } from "../../test/support/tested-versions.ts";
import { root } from "../project-root.ts";
import { packChart } from "../release/pack-chart.ts";

const chart = join(root, "deploy", "helm", "relight");

interface Resource {
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly labels: Readonly<Record<string, string>> };
  readonly data?: Readonly<Record<string, string>>;
  readonly spec?: unknown;
}

const helm = (args: readonly string[], values: object = {}) =>
  spawnSync("helm", args, {
    encoding: "utf8",
    input: JSON.stringify(values),
    env: { ...process.env, KUBECONFIG: devNull },
  });

const inBucket = "server: nats://nats:4222\nrepository: s3://bucket/nats\n";
const template = (values: object, from = chart) =>
  helm(["template", "night", from, "--values", "-"], { configuration: inBucket, checkBeforeUpgrade: false, ...values });

function render(values: object = {}, from = chart): readonly Resource[] {
  const { status, stdout, stderr } = template(values, from);
  assert.equal(status, 0, stderr);
  return parseAllDocuments(stdout).flatMap((document) => (document.toJS() as Resource | null) ?? []);
}

const kindsOf = (values: object): readonly string[] =>
  render(values)
    .map(({ kind }) => kind)
    .sort();
/** The objects of one kind, as JSON. */
const textOf = (kind: string, values: object): string =>
  JSON.stringify(render(values).filter((one) => one.kind === kind));
const fileOf = (values: object): string => render(values).find(({ data }) => data)?.data?.["relight.yaml"] ?? "";
const argumentsOf = (values: object): string =>
  (JSON.parse(/"args":(\[.*?\])/.exec(JSON.stringify(render(values)))?.[1] ?? "") as string[]).join(" ");

const settingsIn = (text: string): AgentSettings => readSettings(text, "relight.yaml");

function assertRefused(values: object, sentence: RegExp): void {
  const { status, stderr } = template(values);
  assert.notEqual(status, 0);
  assert.match(stderr, sentence);
}

if (isLong && process.platform === "linux") process.env.PATH = pathWithKubernetes();
const skip = helm(["version"]).status !== 0 && "helm is not installed: npm run test:full gets it";

it("the chart and its README have the version of the package", () => {
  const { version: chartVersion, appVersion } = parse(readFileSync(join(chart, "Chart.yaml"), "utf8"));
  const [, named] = /name: relight, version: ([\d.]+)/.exec(readFileSync(join(chart, "README.md"), "utf8")) ?? [];
  assert.deepEqual([chartVersion, appVersion, named], [version, version, version]);
});

describe("the Helm chart", { skip }, () => {
  it("has no faults that helm finds", () => {
    for (const mode of ["agent", "job", "restore", "drill"]) {
      const { status, stdout } = helm(["lint", "--strict", chart, "--set", `mode=${mode},claims.backups=b,shards=2`]);
      assert.equal(status, 0, stdout);
    }
  });

  it("runs an agent, with a configuration that the agent accepts", () => {
    assert.deepEqual(kindsOf({}), ["ConfigMap", "PodDisruptionBudget", "Service", "Service", "StatefulSet"]);
    assert.deepEqual(readSettings(fileOf({}), "relight.yaml").listen, { host: "0.0.0.0", port: 8420 });
    assert.equal(argumentsOf({}), "agent");
  });

  it("refuses a repository that would be lost with its pod", () => {
    const at = (place: string): object => ({ configuration: `server: nats\nrepository: ${place}` });
    const mounted = (volume: object): object => ({
      extraVolumes: [{ name: "x", ...volume }],
      extraVolumeMounts: [{ name: "x", mountPath: "/mnt" }],
    });
    const sentence = /is not on a persistent volume/;
    for (const mode of ["agent", "job", "restore", "drill"]) {
      assert.match(helm(["template", "night", chart, "--set", `mode=${mode}`]).stderr, sentence);
    }
    assertRefused({ ...at("/backups2"), claims: { backups: "b" } }, sentence);
    assertRefused(at("backups"), sentence);
    assertRefused({ ...at("/mnt/nats"), ...mounted({ emptyDir: {} }) }, sentence);
    assertRefused({ mode: "job", environment: { RELIGHT_REPOSITORY: "/backups" } }, sentence);
    render({ ...at("/mnt/nats"), ...mounted({ nfs: { server: "nfs", path: "/" } }) });
    render({ ...at("/backups"), claims: { backups: "b" } });
    // biome-ignore lint/suspicious/noTemplateCurlyInString: the agent expands it
    render(at("${PLACE}/nats"));
  });

  it("takes the user's `listen`, and refuses one that no probe reaches", () => {
    for (const line of ["listen: 0.0.0.0:9000", 'Listen: "[::]:9000"']) {
      const values = { configuration: `---\n${inBucket}${line}`, networkPolicy: { enabled: true } };
      assert.equal(readSettings(fileOf(values), "relight.yaml").listen.port, 9000);
      assert.doesNotMatch(JSON.stringify(render(values)), /8420/);
    }
    assertRefused({ configuration: `${inBucket}listen: 8420` }, /cannot reach the `listen` address/);
    assertRefused({ configuration: JSON.stringify(parse(inBucket)) }, /Failed to add `listen`/);
    assertRefused({ configuration: "a: [" }, /is not valid YAML/);
  });

  it("gives each pod its shard", () => {
    const shard = "--shard $(SHARD_INDEX)/4";
    const of = (mode: string, more = {}): string => argumentsOf({ mode, shards: 4, ...more });
    assert.equal(of("agent"), `agent ${shard}`);
    assert.equal(of("job"), `backup --fail-until-released ${shard}`);
    assert.equal(of("job", { job: { arguments: ["prune"] } }), "prune");
    const plain = of("restore", { shards: 1, restore: { ifExists: "fail" } });
    assert.equal(plain, "restore latest --if-exists fail --shard $(SHARD_INDEX)/1");
    assert.equal(of("drill"), `drill restore latest ${shard}`);
    assert.equal(
      of("restore", { restore: { arguments: ["--last-seq", 1_000_000] } }),
      `restore latest --if-exists merge --yes ${shard} --last-seq 1000000`,
    );
    assert.equal(textOf("StatefulSet", { shards: 4, replicas: 2 }).match(/"replicas":4/g)?.length, 2);
  });

  it("leads agents and jobs to all accounts", () => {
    const secrets = { systemCreds: "system", signingKeys: "keys" };
    const { site } = readSettings(fileOf({ secrets }), "relight.yaml");
    const mounted = textOf("StatefulSet", { secrets });
    assert.equal(site?.allAccounts, true);
    assert.ok(mounted.includes(`"mountPath":"${site.signingKeys}"`));
    assert.ok(mounted.includes(`"mountPath":"${dirname(site.systemCreds ?? "")}"`));
    assert.match(argumentsOf({ mode: "restore", secrets, restore: { ifExists: "fail" } }), / --yes --all-accounts/);
    assertRefused({ secrets: { signingKeys: "keys" } }, /requires system account credentials/);
  });

  it("runs a command again and again, without an agent", () => {
    const environment = { RELIGHT_REPOSITORY: "s3://bucket/nats" };
    assert.deepEqual(kindsOf({ mode: "job", environment, serviceMonitor: { enabled: true } }), ["CronJob"]);
    assert.deepEqual(kindsOf({ mode: "job" }), ["ConfigMap", "CronJob"]);
  });

  it("does not let the retry of a backup hide a loss", () => {
    const job = (values: object): string => argumentsOf({ mode: "job", job: values });
    assert.equal(job({ arguments: ["backup", "ORDERS"] }), "backup --fail-until-released ORDERS");
    assert.equal(job({ failUntilReleased: false }), "backup");
  });

  it("has a deadline for each job, and one rule for each exit code", () => {
    for (const mode of ["job", "restore", "drill"]) {
      const text = JSON.stringify(render({ mode, [mode]: { deadlineSeconds: 1_000_000, retries: 0 } }));
      assert.match(text, /"activeDeadlineSeconds":1000000,"backoffLimitPerIndex":0/);
      const ruled = [...text.matchAll(/"values":\[(.*?)\]/g)].flatMap(([, codes = ""]) => codes.split(","));
      assert.deepEqual(ruled.sort(), Object.values(ExitCode).filter(Boolean).map(String).sort());
    }
  });

  it("makes a repository only for those who back up, and only with a password", () => {
    const values = { init: true, secrets: { environment: "relight" } };
    assert.match(textOf("Job", values), /"helm.sh\/hook":"pre-install".*"args":\["init","--if-missing"\]/);
    assert.doesNotMatch(textOf("Job", { ...values, mode: "restore" }), /"init"/);
    assertRefused({ init: true }, /requires a repository password/);
  });

  it("checks a new configuration before an upgrade replaces the agents", () => {
    const values = { checkBeforeUpgrade: true, affinity: { podAntiAffinity: { a: 1 }, nodeAffinity: { b: 1 } } };
    const job = textOf("Job", values);
    assert.match(job, /"helm.sh\/hook":"pre-upgrade".*"nodeAffinity".*"podAffinity".*"args":\["agent","--check"\]/);
    assert.doesNotMatch(job, /podAntiAffinity/);
    // Whoever stops the agents may do so because nothing works.
    assert.equal(textOf("Job", { ...values, replicas: 0 }), "[]");
  });

  it("has a disruption budget for all agents, and for no pod of a Job", () => {
    const componentsIn = (kind: string, values: object): readonly (string | undefined)[] => [
      ...new Set([...textOf(kind, values).matchAll(/"app.kubernetes.io\/component":"(\w+)"/g)].map(([, name]) => name)),
    ];
    for (const replicas of [0, 1, 3]) {
      const values = { replicas, checkBeforeUpgrade: true, init: true, secrets: { environment: "relight" } };
      const rule = { key: "app.kubernetes.io/component", operator: "In", values: componentsIn("StatefulSet", values) };
      assert.ok(textOf("PodDisruptionBudget", values).includes(`"matchExpressions":${JSON.stringify([rule])}`));
    }
  });

  it("gives agents and jobs a workload identity", () => {
    const identity = {
      podLabels: { use: true },
      podAnnotations: { skip: 1 },
      serviceAccount: { annotations: { id: 7 } },
    };
    for (const mode of ["agent", "job", "restore"]) {
      assert.match(textOf("ServiceAccount", { mode, ...identity }), /"name":"night-relight".*"annotations":{"id":"7"}/);
      const pod = /"use":"true".*"skip":"1".*"serviceAccountName":"night-relight"/;
      assert.match(JSON.stringify(render({ mode, ...identity })), pod);
    }
    assert.equal(textOf("ServiceAccount", { serviceAccount: { name: "mine" } }), "[]");
    assert.match(textOf("StatefulSet", { serviceAccount: { name: "mine" } }), /"serviceAccountName":"mine"/);
  });

  it("passes on what places and confines a pod", () => {
    const pod = textOf("StatefulSet", {
      affinity: { nodeAffinity: { a: 1 } },
      priorityClassName: "high",
      temporaryStorageClass: "fast",
      podSecurityContext: { runAsUser: null },
      securityContext: { runAsGroup: 7 },
      extraEnv: [{ name: "X" }],
    });
    for (const part of ['"affinity":{"nodeAffinity":{"a":1}}', '"priorityClassName":"high"', '{"name":"X"}']) {
      assert.ok(pod.includes(part), part);
    }
    assert.match(pod, /"runAsNonRoot":true.*"readOnlyRootFilesystem":true,"runAsGroup":7.*"storageClassName":"fast"/);
    assert.doesNotMatch(pod, /runAsUser/);
    assert.match(textOf("Job", { mode: "drill", temporarySpace: "50Gi" }), /"ephemeral-storage":"50Gi"/);
  });

  it("adds init containers and sidecars, which neither keep a Job running nor decide its retries", () => {
    const values = { initContainers: [{ name: "fetch" }], extraContainers: [{ name: "proxy" }] };
    const hooks = { init: true, checkBeforeUpgrade: true, secrets: { environment: "relight" } };
    const pods = [hooks, { mode: "job" }, { mode: "restore" }].flatMap((more) => render({ ...values, ...more }));
    const textsOf = (...kinds: string[]): string[] =>
      pods.filter(({ kind }) => kinds.includes(kind)).map((resource) => JSON.stringify(resource));
    assert.match(
      textsOf("StatefulSet").join(),
      /"initContainers":\[{"name":"fetch"}\],"containers":\[{"name":"relight".*},{"name":"proxy"}\],"volumes"/,
    );
    const jobs = textsOf("Job", "CronJob");
    assert.equal(jobs.length, 4);
    for (const job of jobs) {
      assert.ok(job.includes('"initContainers":[{"name":"fetch"},{"name":"proxy","restartPolicy":"Always"}]'), job);
      assert.doesNotMatch(job, /{"name":"proxy"}|"onExitCodes":{(?!"containerName":"relight")/);
    }
  });

  it("puts the ServiceMonitor in another namespace, from which it selects the agents", () => {
    const values = { namespaceOverride: "nats", serviceMonitor: { enabled: true, namespace: "monitoring" } };
    assert.match(
      textOf("ServiceMonitor", values),
      /"namespace":"monitoring".*"namespaceSelector":{"matchNames":\["nats"\]}/,
    );
  });

  it("warns about secrets that would go into the ConfigMap, and prints only their keys", () =>
    inTemporaryDirectory(async (copy) => {
      // `helm template` omits the notes, and Helm 3 needs a cluster for `helm install --dry-run`.
      cpSync(chart, copy, { recursive: true });
      const asResource = 'kind: Notes\nspec: {{ include "relight/templates/NOTES.txt" . | toJson }}';
      writeFileSync(join(copy, "templates", "notes.yaml"), asResource);
      const warnedKeys = (configuration: unknown): readonly string[] => {
        const notes = String(render({ configuration }, copy).find(({ kind }) => kind === "Notes")?.spec);
        assert.doesNotMatch(notes, /hush/);
        assert.match(notes, /^ {2}kubectl -n \S+ exec \S+-0 -- relight web url\n {2}kubectl .* port-forward /m);
        return /WARNING: .*?\n\n +([^\n]+)/s.exec(notes)?.[1]?.split(", ") ?? [];
      };
      const repository = "s3://bucket/nats";
      const names = secretNames(keys).toSorted();
      const everySecret = Object.fromEntries(names.map((name) => [name, "hush"]));
      assert.deepEqual(warnedKeys({ repository, ...everySecret, alertmanager: "http://user:hush@host" }), names);
      const literals = `repository: ${repository}
server: a:4222,user:hush@b:4222
Password: 1234
token: \${TOKEN:-hush}
heartbeat: https://host/hush
alarms: { slack: https://host/hush, webhook: { url: https://host/hush, headers: { X-Api-Key: hush } } }`;
      assert.equal(
        warnedKeys(literals).join(" "),
        "Password alarms.slack alarms.webhook.headers.X-Api-Key alarms.webhook.url heartbeat server token",
      );
      const harmless = `repository: ${repository}
server: nats://user:\${PASSWORD}@nats:4222
token: $TOKEN
password_file: password
alarms: { slack: https://host/\${HOOK}, alertmanager: http://alertmanager:9093, webhook: { url: $URL } }`;
      assert.deepEqual(warnedKeys(harmless), []);
    }));

  it("makes the objects that are switched on, each with the common labels", () => {
    const on = { enabled: true };
    const page = "web: { Users_File: users, public_url: https://a.example }";
    const values = {
      networkPolicy: on,
      serviceMonitor: on,
      prometheusRule: { ...on, alarms: "named" },
      ingress: { ...on, host: "a.example" },
    };
    const resources = render({ ...values, configuration: inBucket + page, commonLabels: { team: 7 } });
    assert.deepEqual(
      [...new Set(resources.map(({ kind }) => kind))].sort(),
      "ConfigMap Ingress NetworkPolicy PodDisruptionBudget PrometheusRule Service ServiceMonitor StatefulSet".split(
        " ",
      ),
    );
    for (const { metadata } of resources) assert.equal(metadata.labels.team, "7");
    assert.deepEqual(resources.find(({ kind }) => kind === "PrometheusRule")?.spec, parse(rulesIn("prometheus")));
    assertRefused(values, /requires web UI authentication/);
  });

  it("refuses a removed value, also among the defaults that --reuse-values passes on", () =>
    inTemporaryDirectory(async (copy) => {
      assertRefused({ serviceAccountName: "mine" }, /serviceAccountName/);
      assertRefused({ serviceAccountAnnotations: { id: 7 } }, /serviceAccountAnnotations/);
      cpSync(chart, copy, { recursive: true });
      appendFileSync(join(copy, "values.yaml"), "serviceAccountName: mine\n");
      assert.match(template({}, copy).stderr, /serviceAccountName/);
    }));

  it("refuses to render without a value that the templates need", () => {
    assertRefused({ securityContext: null }, /securityContext/);
    assertRefused({ restore: { ifExists: null } }, /ifExists/);
  });

  it("accepts the configuration as a map, with --set and overlays", () => {
    const base = { repository: "s3://bucket/nats", rpo: "15m", rto: "2h", retention: { keep_last: 10_000_000 } };
    const overlay = "configuration.rpo=5m,configuration.rto=null,configuration.targets.ORDERS.priority=2000000";
    const { stdout, stderr } = helm(["template", chart, "--values", "-", "--set", overlay], { configuration: base });
    assert.equal(stderr, "");
    const file = parseAllDocuments(stdout)
      .find((document) => document.has("data"))
      ?.getIn(["data", "relight.yaml"]);
    const expected = `${inBucket}rpo: 5m\nretention: { keep_last: 10000000 }\ntargets: { ORDERS: { priority: 2000000 } }`;
    assert.deepEqual(settingsIn(String(file)), settingsIn(fileOf({ configuration: expected })));
  });

  it("orders `targets` from general to specific, or as listed", () => {
    const withTargets = (targets: object): object => ({ configuration: { ...parse(inBucket), targets } });
    const orderOf = (targets: object): readonly string[] =>
      settingsIn(fileOf(withTargets(targets))).targets.exceptions.map(({ match }) => match);
    const rule = { priority: 1 };
    const patterns = ["*", "KV_*", "KV_A*", "KV_A", "ORDERS", "APP/ORDERS"];
    assert.deepEqual(orderOf(Object.fromEntries(patterns.map((pattern) => [pattern, rule]))), patterns);
    assert.deepEqual(orderOf([{ "KV_*": rule }, { "*_TMP": rule }]), ["KV_*", "*_TMP"]);
    assertRefused(withTargets({ "KV_*": rule, "*_TMP": rule }), /can match the same stream/);
    assertRefused(withTargets({ "APP/*": rule, ORDERS: rule }), /can match the same stream/);
    assertRefused(withTargets([{ A: rule, B: rule }]), /exactly one pattern/);
  });

  it("understands each spelling of a key, and never adds another one", () => {
    const spellings = [
      { "system-creds": "s", allAccounts: false, web: { usersFile: "u", "tls-cert": "c", tlsKey: "k" } },
      { system_creds: "s", all_accounts: false, web: { users_file: "u", tls_cert: "c", tls_key: "k" } },
    ];
    for (const keys of spellings) {
      const all = render({
        configuration: { ...parse(inBucket), ...keys },
        secrets: { systemCreds: "system", signingKeys: "keys" },
        ingress: { enabled: true, host: "a.example" },
      });
      const added = { listen: "0.0.0.0:8420", signing_keys: "/run/relight/signing-keys" };
      assert.deepEqual(parse(all.find(({ data }) => data)?.data?.["relight.yaml"] ?? ""), {
        ...parse(inBucket),
        ...keys,
        ...added,
      });
      assert.match(JSON.stringify(all), /"scheme":"HTTPS"/);
    }
  });

  it("routes only the path of the public URL to the web UI", () => {
    const paths = { "https://a.example": "/", "https://a.example/ops/relight/": "/ops/relight", $URL: "/" };
    for (const [url, path] of Object.entries(paths)) {
      const all = render({
        configuration: { ...parse(inBucket), web: { users_file: "u", public_url: url } },
        ingress: { enabled: true, host: "a.example" },
      });
      assert.ok(JSON.stringify(all).includes(`"path":"${path}","pathType"`), url);
    }
  });

  it("supports imagePullSecrets, serviceAccount, envFrom and service.port", () => {
    const text = JSON.stringify(
      render({
        image: { pullSecrets: [{ name: "a" }] },
        imagePullSecrets: [{ name: "a" }, { name: "b" }],
        serviceAccount: { create: true, name: "backup", labels: { team: "x" }, automount: true },
        secrets: { environment: "first" },
        envFrom: [{ configMapRef: { name: "second" } }],
        service: { port: 80 },
      }),
    );
    for (const pattern of [
      /"imagePullSecrets":\[{"name":"a"},{"name":"b"}\]/,
      /"kind":"ServiceAccount","metadata":{"name":"backup"[^}]*"team":"x"/,
      /"automountServiceAccountToken":true,"enableServiceLinks":false,"serviceAccountName":"backup"/,
      /"envFrom":\[{"secretRef":{"name":"first"}},{"configMapRef":{"name":"second"}}\]/,
      /"name":"http","port":80,"targetPort":"http"/,
    ])
      assert.match(text, pattern);
    const annotations = { role: "r" };
    assert.match(textOf("ServiceAccount", { serviceAccount: { annotations } }), /"night-relight".*"role":"r"/);
    assert.equal(textOf("ServiceAccount", { serviceAccount: { create: false, name: "mine", annotations } }), "[]");
  });

  it("selects the alerts that forward alarms, and links their runbooks", () => {
    const rulesWith = (values: object): string =>
      textOf("PrometheusRule", { prometheusRule: { enabled: true, ...values } });
    const generic = rulesWith({ runbookUrl: "https://wiki.example/relight/" });
    assert.match(generic, /"alert":"RelightAlarm".*"runbook_url":"https:\/\/wiki.example\/relight\/alarms.md"/);
    assert.doesNotMatch(generic, /RelightDataLoss/);
    assert.match(rulesWith({ alarms: "named" }), /RelightDataLoss/);
    const none = rulesWith({ alarms: "none" });
    assert.match(none, /RelightNoAgent/);
    assert.doesNotMatch(none, /relight_alarm/);
  });

  it("has the standard labels, and takes other names, a digest and further objects", () => {
    const digest = `sha256:${"a".repeat(64)}`;
    const extraResources = [{ apiVersion: "v1", kind: "Secret", metadata: { name: "{{ .Release.Name }}-extra" } }];
    const all = render({ nameOverride: "dr", fullnameOverride: "backups", image: { digest }, extraResources });
    const { metadata } = all.find(({ kind }) => kind === "StatefulSet") ?? assert.fail();
    assert.deepEqual([metadata.name, metadata.labels["app.kubernetes.io/name"]], ["backups", "dr"]);
    for (const label of ["helm.sh/chart", "app.kubernetes.io/version", "app.kubernetes.io/managed-by"])
      assert.ok(metadata.labels[label], label);
    assert.ok(JSON.stringify(all).includes(`"relight@${digest}"`));
    assert.equal(all.find(({ kind }) => kind === "Secret")?.metadata.name, "night-extra");
    assert.match(helm(["template", chart, "--kube-version", "1.28.0"]).stderr, /kubeVersion/);
  });

  it("of a release names the published image, unless the values name another", () =>
    inTemporaryDirectory(async (directory) => {
      const packed = join(directory, "chart.tgz");
      await packChart(packed, "ghcr.io/owner/relight");
      const imageOf = (values: object): string | undefined =>
        /"image":"(.*?)"/.exec(JSON.stringify(render(values, packed)))?.[1];
      assert.equal(imageOf({}), `ghcr.io/owner/relight:${version}`);
      assert.equal(imageOf({ image: { repository: "r.example.com/mine" } }), `r.example.com/mine:${version}`);
      assert.equal(imageOf({ image: { registry: "r.example.com" } }), `r.example.com/relight:${version}`);
      assert.equal(imageOf({ global: { image: { registry: "r.example.com" } } }), `r.example.com/relight:${version}`);
    }));

  it("works as a subchart, with the global values of the nats chart", () =>
    inTemporaryDirectory(async (parent) => {
      cpSync(chart, join(parent, "charts", "relight"), { recursive: true });
      const dependencies = [{ name: "relight", version: "*", condition: "relight.enabled" }];
      writeFileSync(
        join(parent, "Chart.yaml"),
        JSON.stringify({ apiVersion: "v2", name: "site", version: "1.0.0", dependencies }),
      );
      const global = { labels: { team: "a" }, image: { registry: "r.example.com", pullSecretNames: ["pull"] } };
      const text = JSON.stringify(render({ global, relight: { enabled: true, configuration: inBucket } }, parent));
      for (const part of ['"team":"a"', '"r.example.com/relight:', '[{"name":"pull"}]'])
        assert.ok(text.includes(part), part);
      assert.deepEqual(render({ relight: { enabled: false } }, parent), []);
    }));

  it("leads the page's Service to one pod of several replicas", () => {
    const { spec } =
      render({ replicas: 2 }).find((one) => one.kind === "Service" && one.metadata.name === "night-relight") ?? {};
    assert.match(JSON.stringify(spec), /"app.kubernetes.io\/component":"agent"/);
  });

  it("keeps Argo CD from making a repository at a sync", () => {
    assert.match(textOf("Job", { init: true, secrets: { environment: "e" } }), /"argocd.argoproj.io\/hook":"Skip"/);
  });

  it("takes the values that relight setup writes, which hold no secret", () => {
    const values = valuesText(
      `${inBucket}token: hush\npassword_file: /home/a/password\nalarms: { slack: "https://h/hush" }\n`,
    );
    assert.doesNotMatch(values, /hush/);
    assert.match(fileOf(parse(values)), /token: \$SECRET_TOKEN\npassword_file: password-file\n/);
  });

  it("refuses values that it does not know", () => assertRefused({ replica: 2 }, /replica/));
});

const rulesIn = (folder: string): string => readFileSync(join(root, "deploy", folder, "relight.rules.yaml"), "utf8");

it("the Helm chart has the current alert rules", () => {
  assert.equal(rulesIn("helm/relight"), rulesIn("prometheus"), "run: npm run docs");
});
