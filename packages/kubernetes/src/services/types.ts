/** The fields of Services, EndpointSlices and Nodes that Flotilla reads. */
import type { Condition } from '../gateway/types.ts';
import type { KubernetesObject, ObjectUpdate } from '../translator.ts';

export type Warning = NonNullable<ObjectUpdate['warnings']>[number];

export type IpFamily = 'IPv4' | 'IPv6';

export interface ServicePort {
  /** Only the single port of a Service can lack a name. */
  readonly name?: string;
  /** TCP (the default), UDP or SCTP. */
  readonly protocol?: string;
  readonly appProtocol?: string;
  readonly port: number;
  readonly nodePort?: number;
}

export interface LoadBalancerIngress {
  readonly ip?: string;
  readonly ipMode?: string;
  readonly ports?: readonly { readonly port: number; readonly protocol: string; readonly error?: string }[];
}

export interface Service extends KubernetesObject {
  readonly spec?: {
    readonly type?: string;
    readonly ports?: readonly ServicePort[] | null;
    /** The primary family comes first. */
    readonly ipFamilies?: readonly IpFamily[];
    readonly ipFamilyPolicy?: string;
    readonly loadBalancerClass?: string;
    readonly loadBalancerIP?: string;
    readonly loadBalancerSourceRanges?: readonly string[];
    readonly externalTrafficPolicy?: string;
    readonly healthCheckNodePort?: number;
    readonly sessionAffinity?: string;
    readonly sessionAffinityConfig?: { readonly clientIP?: { readonly timeoutSeconds?: number } };
  };
  readonly status?: {
    readonly loadBalancer?: { readonly ingress?: readonly LoadBalancerIngress[] };
    readonly conditions?: readonly Condition[];
  };
}

export interface SliceEndpoint {
  /** All addresses lead to the same pod. */
  readonly addresses: readonly string[];
  readonly conditions?: { readonly ready?: boolean; readonly serving?: boolean; readonly terminating?: boolean };
  readonly nodeName?: string;
  readonly zone?: string;
  readonly targetRef?: { readonly kind?: string; readonly name?: string };
}

export interface EndpointSlice extends KubernetesObject {
  /** IPv4, IPv6 or FQDN. */
  readonly addressType: string;
  readonly endpoints?: readonly SliceEndpoint[] | null;
  readonly ports?: readonly { readonly name?: string; readonly port?: number | null }[] | null;
}

export interface Node extends KubernetesObject {
  readonly spec?: { readonly taints?: readonly { readonly key: string }[] };
  readonly status?: {
    readonly addresses?: readonly { readonly type: string; readonly address: string }[];
    readonly conditions?: readonly { readonly type: string; readonly status: string }[];
  };
}
