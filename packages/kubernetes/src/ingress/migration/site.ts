/** The input and the results of the comparisons between Flotilla and ingress-nginx. */
import type { Resource } from '@flotilla/controlplane/provider';
import type { KubernetesObject, Objects } from '../../translator.ts';
import type { Ingress } from '../types.ts';

/** Unlike the cache of the controller, the input can have any kind. */
export interface Input extends Objects {
  list<T extends KubernetesObject>(kind: string): readonly T[];
  get<T extends KubernetesObject>(kind: string, namespace: string | undefined, name: string): T | undefined;
}

export interface Site {
  readonly ingress: Ingress;
  readonly className: string;
  readonly input: Input;
  /** What the translator has made of the Ingress. */
  readonly resources: readonly Resource[];
  /** The HTTPS listener of the class, or else the one for HTTP. */
  readonly listener: Extract<Resource, { readonly kind: 'listener' }>['value'] | undefined;
  readonly isHttpsOpen: boolean;
  /** The Secret that the class binds to a host or to its wildcard, as NAMESPACE/NAME. */
  readonly boundSecret: (host: string) => string | undefined;
  /** The Secret for all other hosts. */
  readonly defaultSecret: string | undefined;
}

export interface MigrationIssue {
  readonly verdict: 'differs' | 'unknown';
  readonly message: string;
}

export const differs = (message: string): MigrationIssue => ({ verdict: 'differs', message });
export const lacks = (subject: string): MigrationIssue => ({
  verdict: 'unknown',
  message: `The input lacks ${subject}.`,
});

/** Splits NAMESPACE/NAME. */
export function partsOf(reference: string): [namespace: string, name: string] {
  const [namespace = '', name = ''] = reference.split('/');
  return [namespace, name];
}
