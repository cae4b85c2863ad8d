/** Builds the request of an HTTP or gRPC check. */
import { backendAuthority, hostText, targetText } from '@flotilla/shared';
import { examinesBody } from '@flotilla/shared/schema';
import { utf8 } from './bytes.ts';
import type { ProbeTarget } from './target.ts';

type Field = readonly [name: string, value: string];

/** The value of the Host header or `:authority`. */
export function hostField(target: ProbeTarget): string {
  return target.health.host ?? backendAuthority(target);
}

/** Returns the headers of a check in Latin-1. A configured header replaces one of `defaults` with the same name. */
export function requestFields({ health }: ProbeTarget, defaults: readonly Field[]): Field[] {
  const configured = Object.entries(health.headers ?? {}).map(([name, value]): Field => [name, utf8(value.trim())]);
  const names = new Set(configured.map(([name]) => name.toLowerCase()));
  return [...defaults.filter(([name]) => !names.has(name.toLowerCase())), ...configured];
}

/** The headers of an HTTP check, other than Host and those of the connection. */
export function httpFields(target: ProbeTarget): Field[] {
  const encoding: Field[] = examinesBody(target.health) ? [['Accept-Encoding', 'identity']] : [];
  // Adding Accept to HTTP/2 checks could change the verdicts of existing pools.
  const accept: Field[] = target.http2 ? [] : [['Accept', '*/*']];
  return requestFields(target, [['User-Agent', 'flotilla-probe'], ...accept, ...encoding]);
}

/** Names this node as the client of a page. A loopback address in its place could unlock pages for local users. */
export function withClientAddress(target: ProbeTarget, address: string | undefined): ProbeTarget {
  if (address === undefined) return target;
  const headers = { ...target.health.headers, 'X-Forwarded-For': address, 'X-Real-IP': address };
  return { ...target, health: { ...target.health, headers } };
}

const requests = new WeakMap<ProbeTarget, string>();

export function http1Request(target: ProbeTarget): string {
  return requests.getOrInsertComputed(target, () => {
    const { method, path } = target.health;
    const lines = [
      `${method} ${targetText(path.startsWith('/') ? path : `/${path}`)} HTTP/1.1`,
      `Host: ${hostText(hostField(target))}`,
      ...httpFields(target).map(([name, value]) => `${name}: ${value}`),
      'Connection: close',
    ];
    return `${lines.join('\r\n')}\r\n\r\n`;
  });
}
