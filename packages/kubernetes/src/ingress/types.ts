/** The fields of Ingresses and Secrets that Flotilla reads. */
import type { RouteInput } from '@flotilla/controlplane/provider';
import { fields } from '../known-fields.ts';
import type { KubernetesObject } from '../translator.ts';

export interface IngressBackend {
  /** Absent if the backend is another kind of resource. */
  readonly service?: { readonly name: string; readonly port?: { readonly name?: string; readonly number?: number } };
}

export interface IngressPath {
  readonly path?: string;
  /** Exact, Prefix or ImplementationSpecific. */
  readonly pathType?: string;
  readonly backend?: IngressBackend;
}

export interface Ingress extends KubernetesObject {
  readonly spec?: {
    readonly ingressClassName?: string;
    readonly defaultBackend?: IngressBackend;
    readonly tls?: readonly { readonly hosts?: readonly string[] | null; readonly secretName?: string }[] | null;
    readonly rules?:
      | readonly { readonly host?: string; readonly http?: { readonly paths?: readonly IngressPath[] | null } }[]
      | null;
  };
  readonly status?: { readonly loadBalancer?: { readonly ingress?: readonly { readonly ip?: string }[] } };
}

const BACKEND = { ...fields('resource'), service: { ...fields('name'), port: fields('name', 'number') } };

/** The fields and values of `spec` that Flotilla knows. */
export const INGRESS_SHAPE = {
  ...fields('ingressClassName'),
  defaultBackend: BACKEND,
  tls: fields('hosts', 'secretName'),
  rules: {
    ...fields('host'),
    http: { paths: { ...fields('path'), pathType: ['Exact', 'Prefix', 'ImplementationSpecific'], backend: BACKEND } },
  },
};

export const CLASS_SHAPE = {
  ...fields('controller'),
  parameters: fields('apiGroup', 'kind', 'scope', 'namespace', 'name'),
};

export interface IngressClass extends KubernetesObject {
  readonly spec?: {
    readonly controller?: string;
    readonly parameters?: {
      readonly apiGroup?: string;
      readonly kind: string;
      readonly namespace?: string;
      readonly name: string;
    };
  };
}

export type Filter = NonNullable<RouteInput['filters']>[number];
export type Match = NonNullable<RouteInput['match']>;
