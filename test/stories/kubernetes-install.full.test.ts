import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { fillStream } from "../support/fill.ts";
import { Kubernetes, type Namespace, needsKubernetes } from "../support/kubernetes/kubernetes.ts";
import { StoryServer } from "../support/story-server.ts";
import { createStream } from "../support/stream-setup.ts";

const chart = "deploy/helm/relight";

describe("installing and upgrading the Helm chart", needsKubernetes, () => {
  let kubernetes: Kubernetes;
  let nats: StoryServer;

  before(async () => {
    [kubernetes, nats] = await Promise.all([Kubernetes.start(), StoryServer.start("2.15")]);
    await createStream(nats.nc, { name: "ORDERS", subjects: ["orders"] });
    await fillStream(nats.nc, "ORDERS", { messages: 50, size: 300, kind: "json", subjects: ["orders"] });
  });
  after(() => Promise.all([kubernetes[Symbol.asyncDispose](), nats[Symbol.asyncDispose]()]));

  /** A namespace with a claim, a password, and a values.yaml. */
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

  it("makes the repository in one step, keeps it at the next install, and takes the user's port", async () => {
    const namespace = await prepare(
      "fresh",
      "listen: 0.0.0.0:9000\nweb: { users_file: users, public_url: 'https://a.example' }",
    );
    const usual = "--set init=true,serviceAccount.annotations.role=backup,networkPolicy.enabled=true";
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
