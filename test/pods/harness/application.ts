/** Runs an application in pods. It borrows Node.js from Flotilla's image, so that no other image is needed. */
import type { PodCluster } from './cluster.ts';
import { IMAGE } from './images.ts';

/** Responds with JSON that describes the pod and the request, and stops as a well-behaved server does. */
const WEB_SERVER = `
let isStopping = false;
const server = http.createServer({ keepAliveTimeout: 120000 }, (request, response) => request.resume().on('end', () => {
  if (isStopping) response.setHeader('connection', 'close');
  const { MACHINE: machine, HOSTNAME: pod } = process.env;
  response.end(JSON.stringify({ machine, pod, client: request.socket.remoteAddress, headers: request.headers }));
})).listen(process.env.PORT);
process.on('SIGTERM', () => { isStopping = true; setTimeout(() => server.close(), 1000); });`;

export interface Application {
  /** The name of the Deployment, and the label `app` of its pods. */
  readonly name: string;
  /** The default is one on each machine. */
  readonly replicas?: number;
  readonly port?: number;
  /** A program for `node -e` that listens on `process.env.PORT`. */
  readonly script?: string;
}

/** Creates a Deployment in the namespace `default`, and waits for its pods. */
export async function deployApplication(cluster: PodCluster, application: Application): Promise<void> {
  const { name, replicas = 3, port = 80, script = WEB_SERVER } = application;
  const labels = { app: name };
  const container = {
    name,
    image: IMAGE,
    command: ['node', '-e', script],
    env: [
      { name: 'PORT', value: String(port) },
      { name: 'MACHINE', valueFrom: { fieldRef: { fieldPath: 'spec.nodeName' } } },
    ],
    ports: [{ containerPort: port }],
    // The user of the image may not listen on ports below 1024.
    securityContext: { runAsUser: 0 },
    readinessProbe: { tcpSocket: { port }, periodSeconds: 1, timeoutSeconds: 5 },
    // The pod must serve until the load balancers have seen that it is ending.
    lifecycle: { preStop: { sleep: { seconds: 3 } } },
    // Without a request, a busy machine starves the pod.
    resources: { requests: { cpu: '100m' } },
  };
  const spread = {
    maxSkew: 1,
    topologyKey: 'kubernetes.io/hostname',
    whenUnsatisfiable: 'DoNotSchedule',
    nodeTaintsPolicy: 'Honor',
    labelSelector: { matchLabels: labels },
  };
  const pod = { containers: [container], topologySpreadConstraints: [spread], terminationGracePeriodSeconds: 10 };
  await cluster.apply({
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata: { name },
    spec: { replicas, selector: { matchLabels: labels }, template: { metadata: { labels }, spec: pod } },
  });
  await cluster.kubectl('rollout', 'status', `deployment/${name}`, '--timeout=180s');
}
