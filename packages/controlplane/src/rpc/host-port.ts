/**
 * Addresses as they are written: in settings, in what nodes announce, in answers.
 */
import { portMax } from '../limits.ts';
import type { HostPort } from '../ports.ts';

/** `host:port` or `[v6]:port`. */
export function parseHostPort(text: string): HostPort | null {
  const match = /^(?:\[([^\]]+)\]|([^:[\]]+)):(\d{1,5})$/.exec(text);
  if (match === null || Number(match[3]) > portMax) return null;
  return { host: match[1] ?? match[2] ?? '', port: Number(match[3]) };
}

export function formatHostPort({ host, port }: HostPort): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}
