/** The interface of the pure functions that turn Kubernetes objects into resources and statuses. */
import type { Outcome, Resource } from '@flotilla/controlplane/provider';
import type { Membership } from './membership.ts';
import type { HostOwners } from './host-owners.ts';

export type Kind =
  | 'Service'
  | 'EndpointSlice'
  | 'Node'
  | 'Namespace'
  | 'Secret'
  | 'ConfigMap'
  | 'Ingress'
  | 'IngressClass'
  | 'GatewayClass'
  | 'Gateway'
  | 'HTTPRoute'
  | 'GRPCRoute'
  | 'TLSRoute'
  | 'ReferenceGrant'
  | 'BackendTLSPolicy'
  | 'ListenerSettings'
  | 'RouteFilter';

export interface KubernetesObject {
  readonly metadata: {
    readonly name: string;
    readonly namespace?: string;
    readonly uid: string;
    readonly resourceVersion: string;
    readonly generation?: number;
    readonly creationTimestamp: string;
    readonly deletionTimestamp?: string;
    readonly labels?: Readonly<Record<string, string>>;
    readonly annotations?: Readonly<Record<string, string>>;
    readonly finalizers?: readonly string[];
  };
}

/** The cached objects. An object keeps its identity until it changes. A kind that the server lacks has none. */
export interface Objects {
  list<T extends KubernetesObject>(kind: Kind): readonly T[];
  /** `namespace` is undefined for kinds that have none. */
  get<T extends KubernetesObject>(kind: Kind, namespace: string | undefined, name: string): T | undefined;
  /** Whether the permission to list a kind is missing, so that there may be unknown objects. */
  isDenied?(kind: Kind): boolean;
}

/** Gives a pool the endpoints of a Service port. They are updated without running the translators again. */
export interface EndpointSource {
  readonly pool: string;
  readonly namespace: string;
  readonly service: string;
  /** The name of the port in the Service, or '' if it has none. */
  readonly portName: string;
  /** By default, the `targets` of the options. */
  readonly targets?: 'pods' | 'node-ports';
  /** HOST:PORT of the only endpoint, for a Service of type ExternalName. */
  readonly externalAddress?: string;
}

/** What an object should have. It is written only if it differs. */
export interface ObjectUpdate {
  readonly kind: Kind;
  readonly object: KubernetesObject;
  /** The complete status, including the entries of other controllers. */
  readonly status?: object;
  /** Only for Services. The status subresource of other kinds ignores them. */
  readonly finalizers?: readonly string[];
  /** Problems to report as Events, for kinds whose status has no conditions. */
  readonly warnings?: readonly { readonly reason: string; readonly message: string }[];
}

export interface Translation {
  readonly resources: readonly Resource[];
  readonly endpointSources: readonly EndpointSource[];
  /** The owners of hosts, which the next translation receives. */
  readonly owners?: HostOwners;
  /** Whether a change of the Nodes, or of the EndpointSlices of a Service, requires another translation. */
  isOutdatedBy?(change: { readonly type: string; readonly service?: string }): boolean;
  /** Called once the resources are committed. `now` is an RFC 3339 time. */
  updates(outcome: Outcome, now: string): readonly ObjectUpdate[];
}

/** A pool that an earlier leader filled from a Service. */
export interface InheritedPool {
  readonly name: string;
  readonly namespace: string;
  readonly service: string;
  /** The port numbers of its endpoints. */
  readonly ports: ReadonlySet<number>;
}

export interface TranslatorOptions {
  /** The `loadBalancerClass` of Services, and the controller name of GatewayClasses and IngressClasses. */
  readonly controllerName: string;
  /** Whether Services without a `loadBalancerClass` are served too. */
  readonly isDefault: boolean;
  readonly targets: 'pods' | 'node-ports' | 'kube-proxy';
  readonly membership?: Membership;
  /** Whether Services of type ExternalName can be backends. */
  readonly allowsExternalNames?: boolean;
  /** Replaces `flotilla.dev` in the names of annotations. Translators ignore it: see `annotation-prefix.ts`. */
  readonly annotationPrefix?: string;
  /** The names of the pools that are in use without TLS. They stay in use if BackendTLSPolicies may not be listed. */
  readonly plainPools?: ReadonlySet<string>;
  /** The names of the listeners and pools that the leader took over. Only its first translation gets them. */
  readonly inherited?: ReadonlySet<string> | undefined;
  readonly inheritedPools?: readonly InheritedPool[];
  /** The allocated IP addresses, by resource name. The status of a Service can lag behind its allocation. */
  readonly allocatedIps?: ReadonlyMap<string, string>;
}

/** An invalid object must affect only its own resources and status. */
export type Translator = (objects: Objects, options: TranslatorOptions, owners?: HostOwners) => Translation;
