/** Entry point of the Kubernetes thread. Parsing and translating a large cluster would delay heartbeats elsewhere. */
import { flushCompileCache } from 'node:module';
import { parentPort, workerData } from 'node:worker_threads';
import { releaseFreeMemory } from '@flotilla/native';
import { NICENESS, setThreadNiceness } from '@flotilla/shared/thread-priority';
import { ApiClient } from './client/api-client.ts';
import { kubeconfigCredentials, serviceAccountCredentials } from './client/credentials.ts';
import { type Applied, Controller } from './controller.ts';
import type { Membership } from './membership.ts';
import type { HostOwners } from './host-owners.ts';
import type { KubernetesSettings } from './settings.ts';
import { TRANSLATORS } from './translators.ts';

if (parentPort === null) throw new Error('thread.ts is started by the Kubernetes provider, as a worker thread');
const port = parentPort;
const { kubeconfig, owners, ...options } = workerData as KubernetesSettings & {
  readonly owners: HostOwners;
  readonly plainPools: ReadonlySet<string>;
  readonly allocatedIps: ReadonlyMap<string, string>;
  readonly membership: Membership;
};
// A thread inherits the raised priority of the control thread.
setThreadNiceness(NICENESS.longWork);
// Node.js would otherwise hold a copy of all compiled code until the thread exits.
flushCompileCache();

const controller = new Controller({
  client: new ApiClient(() => (kubeconfig === null ? serviceAccountCredentials() : kubeconfigCredentials(kubeconfig))),
  code: TRANSLATORS,
  options,
  owners,
  report: (report) => port.postMessage(report),
});
port.on('message', (message: Applied | Membership) =>
  'outcome' in message ? controller.applied(message) : controller.setMembership(message),
);
// The first outcome follows the listing and committing of all objects, which is the peak of the process's memory.
port.once('message', releaseFreeMemory);
