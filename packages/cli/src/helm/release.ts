/** The Helm release as the hooks see it: the values that it should have, and the objects that it has now. */
import { parse } from 'yaml';
import { formatHostPort, type HostPort, parseHostPort } from '@flotilla/shared';
import { ApiClient } from '../client/index.ts';
import { adminTokensInList } from '../command-base/index.ts';
import { getObject, listObjects, type Metadata } from './kubernetes.ts';
import { Refusal } from './retry.ts';

export const SETTINGS_SUFFIX = '.yaml';
/** `true` or `false`. The pods of charts up to 0.9.0 lack it, and have no TLS. */
export const TLS_ANNOTATION = 'flotilla.dev/tls';
export const REVISION_LABEL = 'controller-revision-hash';

/** Written by templates/hooks.yaml of the chart. */
export interface Release {
  readonly name: string;
  readonly namespace: string;
  /** The node ID for the name of each Node. */
  readonly machines: Readonly<Record<string, string>>;
  /** The IP address for the name of each Node. */
  readonly addresses: Readonly<Record<string, string>>;
  readonly tolerations: readonly Partial<Record<'key' | 'operator' | 'value' | 'effect', string>>[];
  readonly addressRanges: readonly object[];
  readonly bgp: object;
  readonly controllerName: string;
  readonly dataDirectory: string;
  readonly tls: boolean;
}

/** The settings file of a machine, as templates/settings.yaml writes it. */
export interface Settings {
  readonly nodeId: string;
  readonly apiListen: string;
  readonly peers?: Readonly<Record<string, string>>;
  readonly kubernetesController: string;
  readonly store?: string;
}

/** Returns the address of the machine. The value `settings` may replace `apiListen` with a wildcard. */
export const addressIn = ({ nodeId, peers, apiListen }: Settings): string =>
  parseHostPort(peers?.[nodeId] ?? apiListen)?.host ?? '';

interface Installed {
  readonly addresses: Release['addresses'];
  readonly controllerName: string;
}

export interface StatefulSet {
  readonly metadata: Metadata;
  readonly spec: {
    readonly replicas: number;
    readonly updateStrategy: { readonly rollingUpdate?: { readonly partition?: number } };
    readonly template: {
      readonly metadata: Pick<Metadata, 'annotations'>;
      readonly spec: {
        readonly volumes: readonly { readonly name: string; readonly hostPath?: { readonly path: string } }[];
      };
    };
  };
  readonly status: { readonly observedGeneration?: number; readonly updateRevision?: string };
}

interface Condition {
  readonly type: string;
  readonly status: string;
  readonly message?: string;
}

export interface Pod {
  readonly metadata: Metadata & { readonly deletionTimestamp?: string };
  readonly spec: {
    readonly nodeName?: string;
    readonly containers: readonly { readonly ports?: readonly { name?: string; containerPort: number }[] }[];
  };
  readonly status: {
    readonly hostIP?: string;
    readonly conditions?: readonly Condition[];
    readonly containerStatuses?: readonly {
      readonly name: string;
      readonly started?: boolean;
      readonly restartCount: number;
      readonly state?: { readonly waiting?: { readonly reason?: string; readonly message?: string } };
      readonly lastState?: { readonly terminated?: { readonly message?: string } };
    }[];
  };
}

export type Taint = Partial<Readonly<Record<'key' | 'value' | 'effect', string>>>;

export interface KubernetesNode {
  readonly metadata: Metadata;
  readonly spec: { readonly unschedulable?: boolean; readonly taints?: readonly Taint[] };
  readonly status: {
    readonly addresses?: readonly { readonly type: string; readonly address: string }[];
    readonly conditions?: readonly Condition[];
  };
}

export const nodesNamed = (name: string): Promise<readonly KubernetesNode[]> =>
  listObjects(`/api/v1/nodes?fieldSelector=metadata.name%3D${name}`);

export const statefulSetPath = ({ namespace, name }: Release): string =>
  `/apis/apps/v1/namespaces/${namespace}/statefulsets/${name}`;

export const statefulSetOf = (release: Release): Promise<StatefulSet | null> => getObject(statefulSetPath(release));

/** Without Helm, as in `helm template | kubectl apply`, the Jobs of all hooks run at once, and none means what it says. */
export const isManagedByHelm = ({ metadata }: StatefulSet): boolean =>
  metadata.annotations?.['meta.helm.sh/release-name'] !== undefined;

/** Returns what the nodes run with. After a refused upgrade, that is not what the latest values say. */
export async function installedValues({ namespace, name }: Release): Promise<Installed | null> {
  const configMap = await getObject<{ readonly data: Readonly<Record<string, string>> }>(
    `/api/v1/namespaces/${namespace}/configmaps/${name}`,
  );
  const files = Object.entries(configMap?.data ?? {}).filter(([file]) => file.endsWith(SETTINGS_SUFFIX));
  if (files[0] === undefined) return null;
  const settingsOf = (text: string) => parse(text) as Settings;
  const addresses = files.map(([file, text]) => [file.slice(0, -SETTINGS_SUFFIX.length), addressIn(settingsOf(text))]);
  return { addresses: Object.fromEntries(addresses), controllerName: settingsOf(files[0][1]).kubernetesController };
}

export const selectorOf = ({ name }: Release): string =>
  encodeURIComponent(`app.kubernetes.io/name=flotilla,app.kubernetes.io/instance=${name}`);

export const podsOf = (release: Release): Promise<readonly Pod[]> =>
  listObjects(`/api/v1/namespaces/${release.namespace}/pods?labelSelector=${selectorOf(release)}`);

export const podPath = ({ namespace }: Release, name: string): string => `/api/v1/namespaces/${namespace}/pods/${name}`;

export const containerOf = ({ status }: Pod) => status.containerStatuses?.find(({ name }) => name === 'flotilla');

export const nodeIdOf = ({ machines }: Release, { spec }: Pod): string => machines[spec.nodeName ?? ''] ?? '';

export const ordinalOf = ({ metadata }: Pod): number => Number(metadata.name.split('-').at(-1));

export const reportsReady = ({ status: { conditions = [] } }: Pod | KubernetesNode): boolean =>
  conditions.some(({ type, status }) => type === 'Ready' && status === 'True');

export const isReady = (pod: Pod): boolean => pod.metadata.deletionTimestamp === undefined && reportsReady(pod);

export const hasTls = ({ metadata }: Pod): boolean => metadata.annotations?.[TLS_ANNOTATION] === 'true';

export const apiUrl = (address: HostPort, isTls: boolean): string =>
  `${isTls ? 'https' : 'http'}://${formatHostPort(address)}`;

/** Returns the API URLs of pods. The values may name a port or a scheme that they lack. */
export const serversOf = (pods: readonly Pod[]): string[] =>
  pods.flatMap((pod) => {
    const { spec, status } = pod;
    const host = status.hostIP;
    const api = spec.containers.flatMap(({ ports = [] }) => ports).find(({ name }) => name === 'api');
    return host === undefined || api === undefined ? [] : apiUrl({ host, port: api.containerPort }, hasTls(pod));
  });

let trustedPem: Promise<string> | undefined;

/** The nodes derive their CA from the same Secret. */
async function deriveTrust(): Promise<string> {
  const secret = process.env['FLOTILLA_CLUSTER_SECRET'] ?? '';
  // Anyone could derive the CA of an empty secret.
  if (secret.trim() === '') throw new Refusal('the Secret has no clusterSecret, from which the CA is derived');
  const { deriveAuthority } = await import('../authority.ts');
  return (await deriveAuthority(secret)).trustedPem;
}

export async function clientFor(servers: readonly string[]): Promise<ApiClient> {
  const [token = null] = adminTokensInList(process.env['FLOTILLA_API_TOKENS']);
  const urls = servers.map((server) => new URL(server));
  const ca = urls.some(({ protocol }) => protocol === 'https:') ? await (trustedPem ??= deriveTrust()) : null;
  return new ApiClient({ servers: urls, token, ca });
}

/** Returns a client for the pods that are ready, or null if none is. */
export async function clientOf(release: Release): Promise<ApiClient | null> {
  // A machine that is being removed may have died a moment ago, so it is tried last.
  const isLeaving = ({ spec }: Pod): number => Number(!((spec.nodeName ?? '') in release.machines));
  const servers = serversOf((await podsOf(release)).filter(isReady).toSorted((a, b) => isLeaving(a) - isLeaving(b)));
  return servers.length === 0 ? null : clientFor(servers);
}
