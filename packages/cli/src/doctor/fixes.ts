/** Advice for what a node reports only as text. */
import { CAPABILITIES_FIX } from './machine.ts';

export const LOG_FIX = 'The log of the node has details: journalctl -u flotilla';
export const PORT_FIX =
  'Stop the program that has the port (sudo ss -ltnup). Ports below 1024 need CAP_NET_BIND_SERVICE.';

export function fixFor(text: string, otherwise: string): string {
  if (/CAP_NET_(ADMIN|RAW)/.test(text)) return CAPABILITIES_FIX;
  if (text.includes('nft is missing')) return 'Install nftables on that node.';
  return /EADDRINUSE|EACCES|cannot open port/.test(text) ? PORT_FIX : otherwise;
}
