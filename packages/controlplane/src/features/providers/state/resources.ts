/** The resources that providers contribute. They serve traffic like configured ones, but are not in the document. */
import type { CertificateInput, ListenerInput, PoolInput } from '@flotilla/shared';
import type { AllocationsRow } from '../../configuration/state/index.ts';

export type RouteInput = NonNullable<ListenerInput['routes']>[number];

export interface Endpoint {
  /** IP:PORT. */
  readonly address: string;
  /** A terminating endpoint drains, and its sticky sessions move to other backends. */
  readonly state: 'ready' | 'terminating';
  readonly weight?: number;
  readonly priority?: number;
  readonly tags?: Readonly<Record<string, string>>;
}

export interface ProvidedRoute {
  /** A provided or a configured listener. */
  readonly listener: string;
  /**
   * The provided routes of a listener are sorted by this text, then by name. They come after its configured routes, but
   * before one without conditions.
   */
  readonly order: string;
  readonly route: RouteInput;
}

/** Requests a virtual address from the configured ranges. Listeners refer to it by the name of the resource. */
export interface AddressRequest {
  readonly family: 'ipv4' | 'ipv6';
  /** The name of a range. By default, any range that assigns automatically. */
  readonly range?: string;
  /** The only acceptable address. */
  readonly required?: string;
  /** The address to take if it is in a range and free, such as one that clients already use. */
  readonly preferred?: string;
  /** Set if another program on the holder's machine forwards some ports. It needs feature level 7. */
  readonly forwarding?: NonNullable<AllocationsRow['allocated'][number]['forwarding']>;
}

/** Records which tenants of a provider may use a host name. It needs feature level 8. */
interface OwnedHost {
  /** Where the name is served, such as one Gateway. */
  readonly scope: string;
  readonly host: string;
  /** Each has one of the objects with which it uses the name. */
  readonly owners: readonly { readonly namespace: string; readonly object: string }[];
}

export interface ResourceValues {
  readonly address: AddressRequest;
  readonly certificate: Omit<CertificateInput, 'name'>;
  readonly secret: { readonly value: string };
  readonly pool: Omit<PoolInput, 'name' | 'backends' | 'discover'>;
  /** The backends of the pool with the same name. It may be a configured pool. An empty list is valid. */
  readonly endpoints: readonly Endpoint[];
  readonly listener: Omit<ListenerInput, 'name' | 'routes'>;
  readonly route: ProvidedRoute;
  readonly host: OwnedHost;
}

export interface ResourceKey {
  readonly kind: keyof ResourceValues;
  /** A name as in the configuration. That of a route or a host can be any text. */
  readonly name: string;
}

export type Resource = {
  readonly [K in keyof ResourceValues]: {
    readonly kind: K;
    readonly name: string;
    /** What it was derived from, such as `HTTPRoute shop/cart`. With the provider's name, this is the owner. */
    readonly object: string;
    readonly value: ResourceValues[K];
  };
}[keyof ResourceValues];
