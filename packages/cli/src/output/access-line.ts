/** Formats an access log record as one human-readable line. */
import { colors, oneLine } from './terminal.ts';

export interface AccessLine {
  readonly node: string;
  readonly time: string;
  readonly access: Readonly<Record<string, unknown>>;
}

export function describeRequest({ node, time, access }: AccessLine): string {
  const text = (name: string): string => oneLine(String(access[name] ?? ''));
  const backend = text('backend') === '' ? '-' : `${text('pool')}/${text('backend')}`;
  const reason = text('reason') === '' ? '' : ` ${colors.red(text('reason'))}`;
  const status = text('status') === '0' ? text('protocol') : text('status');
  const request = `${text('method')} ${text('host')}${text('target')}`.trim();
  const id = text('clientRequestId') || text('requestId');
  return `${colors.dim(time)} ${node} ${text('client')} ${request} ${colors.bold(status)}${reason} ${backend} ${text('durationMs')} ms ${colors.dim(id)}`;
}
