/** Stops the nodes, and then removes their finalizers and addresses from the objects that they served. */
import { hash } from 'node:crypto';
import { errorText } from '@flotilla/shared';
import { remark } from '../output/index.ts';
import { listObjects, type Metadata, patchObject } from './kubernetes.ts';
import { eventually } from './retry.ts';
import { installedValues, isManagedByHelm, podsOf, type Release, statefulSetOf, statefulSetPath } from './release.ts';

const CORE = '/api/v1';
const NETWORKING = '/apis/networking.k8s.io/v1';
const GATEWAY = '/apis/gateway.networking.k8s.io/v1';
const FINALIZER_PREFIX = 'flotilla.dev/lb-';
const FINALIZER_HASH_CHARS = 12;
/** The pod of a dead machine never goes away. */
const STOP_MAX_MS = 100_000;
const CONCURRENCY = 16;

/** The fields that matter here, of all kinds. */
interface Served {
  readonly metadata: Metadata;
  readonly spec?: {
    readonly loadBalancerClass?: string;
    readonly ingressClassName?: string;
    readonly gatewayClassName?: string;
    readonly controller?: string;
    readonly controllerName?: string;
  };
  readonly status?: {
    readonly loadBalancer?: { readonly ingress?: readonly unknown[] };
    readonly conditions?: readonly { readonly type: string }[];
  };
}

interface Patch {
  readonly metadata?: object;
  readonly status: object;
}

const NO_ADDRESSES = { loadBalancer: { ingress: null } };

export async function uninstall(release: Release): Promise<void> {
  const set = await eventually('the StatefulSet', () => statefulSetOf(release));
  if (set === null || !isManagedByHelm(set)) return remark('Helm does not manage the nodes, so nothing is removed');
  const { controllerName } = (await eventually('the settings', () => installedValues(release))) ?? release;
  // A running leader would write everything again.
  await eventually('the StatefulSet', () => patchObject(statefulSetPath(release), { spec: { replicas: 0 } }));
  const expectNoPods = async (): Promise<void> => {
    const [pod] = await podsOf(release);
    if (pod !== undefined) throw new Error(`${pod.metadata.name} still exists`);
  };
  await eventually('the pods to stop', expectNoPods, STOP_MAX_MS).catch((error: unknown) => remark(errorText(error)));
  for (const releaseKind of [releaseServices, releaseIngresses, releaseGateways])
    await eventually('the removal of addresses', () => releaseKind(controllerName));
}

/** The resource version makes a patch fail if another controller has written since the listing. */
async function patchStatuses(api: string, plural: string, patchOf: (object: Served) => Patch | null): Promise<void> {
  const objects = (await listObjects<Served>(`${api}/${plural}`)).values();
  const work = async (): Promise<void> => {
    for (const object of objects) {
      const { namespace, name, resourceVersion } = object.metadata;
      const patch = patchOf(object);
      const path = `${api}/namespaces/${namespace}/${plural}/${name}/status`;
      if (patch !== null) await patchObject(path, { ...patch, metadata: { ...patch.metadata, resourceVersion } });
    }
  };
  await Promise.all(Array.from({ length: CONCURRENCY }, work));
}

async function classesOf(path: string, controller: string): Promise<readonly Metadata[]> {
  const classes = await listObjects<Served>(path);
  return classes
    .filter(({ spec }) => (spec?.controller ?? spec?.controllerName) === controller)
    .map((it) => it.metadata);
}

function releaseServices(controller: string): Promise<void> {
  // A Service without a class can belong to another installation. The provider ends its finalizer with this hash.
  const suffix = hash('sha256', JSON.stringify(['lb', controller])).slice(0, FINALIZER_HASH_CHARS);
  return patchStatuses(CORE, 'services', ({ metadata: { finalizers = [] }, spec, status }) => {
    const others = finalizers.filter((name) => !(name.startsWith(FINALIZER_PREFIX) && name.endsWith(suffix)));
    if (others.length === finalizers.length || (spec?.loadBalancerClass ?? controller) !== controller) return null;
    const conditions = status?.conditions?.filter(({ type }) => type !== 'LoadBalancerPortsError');
    return { metadata: { finalizers: others }, status: { ...NO_ADDRESSES, conditions } };
  });
}

async function releaseIngresses(controller: string): Promise<void> {
  const classes = await classesOf(`${NETWORKING}/ingressclasses`, controller);
  const isDefault = classes.some((it) => it.annotations?.['ingressclass.kubernetes.io/is-default-class'] === 'true');
  await patchStatuses(NETWORKING, 'ingresses', ({ metadata, spec, status }) => {
    const className = spec?.ingressClassName ?? metadata.annotations?.['kubernetes.io/ingress.class'];
    const isOwn = className === undefined ? isDefault : classes.some(({ name }) => name === className);
    return isOwn && status?.loadBalancer?.ingress !== undefined ? { status: NO_ADDRESSES } : null;
  });
}

/** Gives each Gateway the conditions of one that no controller has seen. */
async function releaseGateways(controller: string): Promise<void> {
  const classes = await classesOf(`${GATEWAY}/gatewayclasses`, controller);
  const pending = { status: 'Unknown', reason: 'Pending', message: 'Flotilla was uninstalled.' };
  const lastTransitionTime = new Date().toISOString().replace(/\.\d+/, '');
  const conditions = ['Accepted', 'Programmed'].map((type) => ({ type, ...pending, lastTransitionTime }));
  await patchStatuses(GATEWAY, 'gateways', ({ spec }) =>
    classes.some(({ name }) => name === spec?.gatewayClassName)
      ? { status: { addresses: null, listeners: null, conditions } }
      : null,
  );
}
