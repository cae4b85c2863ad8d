/** Checks the listeners of a Gateway, and merges those of each port into one Flotilla listener. */
import { type Resource, resourceName, type ResourceValues } from '@flotilla/controlplane/provider';
import { isHostName } from '@flotilla/shared';
import { refusalMessage, unknownIn } from '../known-fields.ts';
import { requiresCertificates } from '../listener-settings/apply.ts';
import type { Settings } from '../listener-settings/check.ts';
import { ANY_HOST, intersect, widerPatterns } from './hosts.ts';
import type { Certificate, References } from './references.ts';
import { LISTENER } from './shapes.ts';
import { type Gateway, GROUP, keyOf, type ListenerSpec, namespaceOf, type Problem, type RouteKind } from './types.ts';

type Protocol = 'http' | 'https' | 'tls' | 'tcp';

const UNVERIFIED: Problem = {
  reason: 'UnsupportedValue',
  message: 'The ListenerSettings require client certificates, which Passthrough cannot verify. Use the mode Terminate.',
};

export interface Listener {
  readonly spec: ListenerSpec;
  readonly host: string;
  /** The name of the Flotilla listener for this port. */
  readonly resource: string;
  /** The protocol of the Flotilla listener, or null if there is none for this one. */
  readonly protocol: Protocol | null;
  readonly kinds: readonly RouteKind[];
  readonly certificates: readonly Certificate[];
  readonly notAccepted: Problem | null;
  readonly unresolved: Problem | null;
  readonly isConflicted: boolean;
  /** False if it is not accepted, or lacks a certificate. */
  readonly isUsable: boolean;
}

export function checkListeners(gateway: Gateway, references: References, settings: Settings): Listener[] {
  return gateway.spec.listeners.map((spec) => {
    const protocol = protocolOf(spec);
    const { kinds, problem } = kindsOf(spec, protocol);
    const terminates = protocol === 'https' || protocol === 'tcp';
    const resolved = (terminates ? (spec.tls?.certificateRefs ?? []) : []).map((reference) =>
      references.certificate(namespaceOf(gateway), reference),
    );
    const certificates = resolved.filter((result) => 'ok' in result);
    const lacksCertificate = terminates && certificates.length === 0;
    const missing = { reason: 'InvalidCertificateRef', message: 'The listener needs tls.certificateRefs.' };
    const conflict = protocol === null ? null : conflictOf(spec, gateway);
    const notAccepted =
      conflict ??
      unsupported(spec, gateway) ??
      (protocol === 'tls' && requiresCertificates(settings) ? UNVERIFIED : null);
    return {
      spec,
      host: spec.hostname ?? ANY_HOST,
      resource: resourceName('gateway', keyOf(gateway), spec.port),
      protocol,
      kinds,
      certificates,
      notAccepted,
      unresolved: resolved.find((result) => 'reason' in result) ?? (lacksCertificate ? missing : problem),
      isConflicted: conflict !== null,
      isUsable: notAccepted === null && !lacksCertificate,
    };
  });
}

function protocolOf({ protocol, tls }: ListenerSpec): Protocol | null {
  if (protocol === 'HTTP') return 'http';
  if (protocol === 'HTTPS') return 'https';
  if (protocol !== 'TLS') return null;
  return tls?.mode === 'Passthrough' ? 'tls' : 'tcp';
}

export const isHttp = (protocol: Protocol | null): boolean => protocol === 'http' || protocol === 'https';

function kindsOf(spec: ListenerSpec, protocol: Protocol | null): { kinds: RouteKind[]; problem: Problem | null } {
  if (protocol === null) return { kinds: [], problem: null };
  const supported: RouteKind[] = isHttp(protocol) ? ['HTTPRoute', 'GRPCRoute'] : ['TLSRoute'];
  const wanted = (spec.allowedRoutes?.kinds ?? []).map(({ group = GROUP, kind }) =>
    group === GROUP ? kind : `${group}/${kind}`,
  );
  if (wanted.length === 0) return { kinds: supported, problem: null };
  const other = wanted.find((name) => !supported.some((kind) => kind === name));
  const message = `${other} is not supported on this listener. Use ${supported.join(' or ')}.`;
  return {
    kinds: supported.filter((kind) => wanted.includes(kind)),
    problem: other === undefined ? null : { reason: 'InvalidRouteKinds', message },
  };
}

/** The specification forbids picking a winner among conflicting listeners. */
function conflictOf(spec: ListenerSpec, gateway: Gateway): Problem | null {
  const others = gateway.spec.listeners.filter((it) => it !== spec && it.port === spec.port && protocolOf(it) !== null);
  const mixed = others.find((other) => protocolOf(other) !== protocolOf(spec));
  if (mixed !== undefined) {
    const message = `Listener ${mixed.name} has another protocol or TLS mode on this port. Move one to another port or Gateway.`;
    return { reason: 'ProtocolConflict', message };
  }
  const twin = others.find(({ hostname }) => hostname === spec.hostname);
  if (twin === undefined) return null;
  return { reason: 'HostnameConflict', message: `Listener ${twin.name} has the same port and host name. Remove one.` };
}

function unsupported(spec: ListenerSpec, gateway: Gateway): Problem | null {
  const protocol = protocolOf(spec);
  if (protocol === null) {
    const message = `${spec.protocol} is not supported. For TCP and UDP, use a Service of type LoadBalancer.`;
    return { reason: 'UnsupportedProtocol', message };
  }
  const unknown = unknownIn(spec, LISTENER);
  if (unknown !== null) return { reason: 'UnsupportedValue', message: refusalMessage(unknown) };
  if (protocol === 'http' || protocol === 'tls') return null;
  const frontend = gateway.spec.tls?.frontend;
  const given = frontend?.perPort?.find(({ port }) => port === spec.port)?.tls ?? frontend?.default;
  if (given?.validation !== undefined) {
    const message =
      'Client certificate validation (spec.tls.frontend) is not supported. Use tls.clientCa of ListenerSettings.';
    return { reason: 'UnsupportedValue', message };
  }
  // Other implementations use options to require client certificates or TLS versions.
  const [option] = Object.keys(spec.tls?.options ?? {});
  if (option === undefined) return null;
  return { reason: 'UnsupportedValue', message: `The TLS option ${option} is not supported. Remove it.` };
}

/** Returns a Flotilla listener for each port that has a usable listener, and their certificates. */
export function listenerResources(gateway: Gateway, listeners: readonly Listener[], addresses: string[]): Resource[] {
  const usable = listeners.filter(({ isUsable }) => isUsable);
  return [...Map.groupBy(usable, ({ resource }) => resource)].flatMap(([name, merged]): Resource[] => {
    const [{ spec, protocol }] = merged as [Listener & { readonly protocol: Protocol }];
    const certificates = merged
      .toSorted((a, b) => Number(b.host === ANY_HOST) - Number(a.host === ANY_HOST))
      .flatMap((listener) => listener.certificates.map(({ resource }) => resource));
    const tls: ResourceValues['listener']['tls'] = {
      certificates: [...new Set(certificates.map((certificate) => certificate.name))],
      ...(merged.length > 1 && { certificateByName: certificateByName(merged) }),
    };
    const filters = [{ type: 'headers' as const, request: { set: { 'X-Forwarded-Port': String(spec.port) } } }];
    const value = {
      port: spec.port,
      protocol,
      addresses,
      ...(certificates.length > 0 && { tls }),
      ...(isHttp(protocol) && { filters }),
    };
    return [...certificates, { kind: 'listener', name, object: `Gateway ${keyOf(gateway)}`, value }];
  });
}

/** Limits each certificate to the names of its own listener, whatever other names it contains. */
function certificateByName(listeners: readonly Listener[]): Record<string, string> {
  const hosts = new Set(listeners.map(({ host }) => host));
  const byName = new Map<string, string>();
  for (const { host, certificates } of listeners) {
    const offers = [
      ...certificates.map(({ dnsNames, resource }) => ({ names: intersect(host, dnsNames), resource })),
      ...certificates.map(({ resource }) => ({ names: [host], resource })),
    ];
    for (const { names, resource } of offers)
      for (const name of names) {
        const closest = [name, ...widerPatterns(name)].find((pattern) => hosts.has(pattern));
        if (closest === host && isServerName(name) && !byName.has(name)) byName.set(name, resource.name);
      }
  }
  return Object.fromEntries(byName);
}

/** A malformed name in one certificate must not invalidate the listener. */
const isServerName = (name: string): boolean => isHostName(name.replace(/^\*\./, ''));
