import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { eventually } from "../support/eventually.ts";
import { fillStream } from "../support/fill.ts";
import { Kubernetes, type Namespace, needsKubernetes } from "../support/kubernetes/kubernetes.ts";
import { StoryServer } from "../support/story-server.ts";
import { createStream } from "../support/stream-setup.ts";

const chart = "deploy/helm/relight";
const unpackReleased = `mkdir released; git -C "$PROJECT" archive 22894439:${chart} | tar -x -C released`;

describe("installing and upgrading the Helm chart", needsKubernetes, () => {
  let kubernetes: Kubernetes;
  let nats: StoryServer;

  before(async () => {
    [kubernetes, nats] = await Promise.all([Kubernetes.start(), StoryServer.start("2.15")]);
    await createStream(nats.nc, { name: "ORDERS", subjects: ["orders"] });
    await fillStream(nats.nc, "ORDERS", { messages: 50, size: 300, kind: "json", subjects: ["orders"] });
  });
  after(() => Promise.all([kubernetes[Symbol.asyncDispose](), nats[Symbol.asyncDispose]()]));

  /** A namespace with a claim, a password, and a values.yaml that the released chart takes too. */
  async function prepare(name: string, settings = ""): Promise<Namespace> {
    const namespace = await kubernetes.namespace(name);
    await namespace.claim("backups", "ReadWriteOnce");
    await namespace.run("kubectl create secret generic relight --from-literal=RELIGHT_PASSWORD=secret");
    namespace.write("values.yaml", {
      configuration: `server: ${nats.server.url}\nrepository: /backups/nats\ndrill: false\n${settings}`,
      secrets: { environment: "relight" },
      claims: { backups: "backups" },
    });
    return namespace;
  }

  it("upgrades a release of chart 0.1.0, with its values", async () => {
    const namespace = await prepare("released");
    await namespace.run(`${unpackReleased}
      helm install relight ./released -f values.yaml --set mode=job --set 'job.arguments={init,-r,/backups/nats}'
      kubectl create job relight-init --from=cronjob/relight`);
    assert.equal((await namespace.job("relight-init")).ended, "Complete", namespace.logs);
    await namespace.run("helm upgrade relight ./released -f values.yaml --set replicas=2 --wait");
    await namespace.pod("relight-", /backed up/);
    const old = namespace.pods();

    await namespace.run(`helm upgrade relight ${chart} --reuse-values --wait`);
    await Promise.all(old.map(({ ended }) => ended));
    assert.equal(await namespace.run("kubectl get deployments -o name"), "");
    const agents = [await namespace.pod("relight-0"), await namespace.pod("relight-standby1-0")];
    await eventually(async () => {
      const metrics = agents.map(async ({ address }) => await (await fetch(`http://${address}:8420/metrics`)).text());
      const working = (await Promise.all(metrics)).filter((text) => /^relight_agent_working\S* 1$/m.test(text));
      assert.equal(working.length, 1);
      assert.match(working.join(), /stream="ORDERS"/);
    }, 1_000);
    await namespace.run("helm uninstall relight");
  });

  it("upgrades a CronJob of chart 0.1.0, whose next job makes a backup", async () => {
    const namespace = await prepare("cron");
    const environment = { RELIGHT_REPOSITORY: "/backups/nats", NATS_URL: nats.server.url };
    namespace.write("job.yaml", { mode: "job", job: { schedule: "0 0 29 2 *" }, environment });
    await namespace.run(`${unpackReleased}
      helm install first ${chart} -f values.yaml -f job.yaml --set init=true
      helm install relight ./released -f values.yaml -f job.yaml
      helm upgrade relight ${chart} --reuse-values
      kubectl create job try-relight --from=cronjob/relight`);
    assert.equal((await namespace.job("try-relight")).ended, "Complete", namespace.logs);
    assert.match(await namespace.run("kubectl logs job/try-relight"), /ORDERS/);
  });

  it("makes the repository in one step, keeps it at the next install, and takes the user's port", async () => {
    const namespace = await prepare(
      "fresh",
      "listen: 0.0.0.0:9000\npage: { users_file: users, public_url: 'https://a.example' }",
    );
    const usual = "--set init=true,serviceAccountAnnotations.role=backup,networkPolicy.enabled=true";
    const ingress = "--set ingress.enabled=true,ingress.host=a.example,replicas=0";
    await namespace.run(`helm install relight ${chart} -f values.yaml ${usual} ${ingress}`);
    assert.match(namespace.logs, /Created repository/);
    await namespace.run(
      "kubectl get serviceaccount/relight ingress/relight networkpolicy/relight; helm uninstall relight",
    );

    namespace.write("plain.yaml", {
      configuration: `server: ${nats.server.url}\nrepository: /backups/nats\ndrill: false\nlisten: 0.0.0.0:9000\n`,
    });
    await namespace.run(`helm install relight ${chart} -f values.yaml -f plain.yaml ${usual} --wait`);
    assert.match(namespace.logs, /Repository \S+ already exists/);
    const { address } = await namespace.pod("relight-0", /backed up/);
    assert.equal((await fetch(`http://${address}:9000/healthz`)).status, 200);

    const agent = namespace.pods("relight-0");
    namespace.write("slip.yaml", {
      configuration: `server: ${nats.server.url}\nrepository: /backups/nats\ndril: false\n`,
    });
    const slip = namespace.start(`helm upgrade relight ${chart} --reuse-values -f slip.yaml`);
    assert.equal(await slip.ended, 1);
    assert.match(slip.output, /dril/);
    assert.deepEqual(namespace.pods("relight-0"), agent);
    assert.equal((await fetch(`http://${address}:9000/healthz`)).status, 200);

    const refused = namespace.start(`helm upgrade relight ${chart} --reuse-values --set shards=2`);
    assert.equal(await refused.ended, 1);
    assert.match(refused.output, /PersistentVolumeClaim backups is ReadWriteOnce/);

    await namespace.run(
      "helm uninstall relight; kubectl create secret generic other --from-literal=RELIGHT_PASSWORD=x",
    );
    const wrong = namespace.start(`helm install relight ${chart} -f values.yaml ${usual},secrets.environment=other`);
    assert.equal(await wrong.ended, 1);
    assert.match(wrong.output, /password/);
    assert.deepEqual(namespace.pods("relight-init").at(-1)?.exitCodes, [12]);
  });
});
