/** Summarizes the health of backends for `apply`, `expose` and `proxy`. */
import { type BackendHealth, oneLine } from '@flotilla/shared';
import { type ApiClient, LOCAL_READ } from '../client/index.ts';
import { colors } from '../output/index.ts';

export async function readBackends(client: ApiClient): Promise<readonly BackendHealth[]> {
  return (await client.get('GET /v1/health', { query: LOCAL_READ })).items;
}

export function backendLine(address: string, { verdict, reason, observers }: BackendHealth): string {
  if (verdict === 'up') return `backend ${address} is ${colors.green('up')}`;
  if (verdict === 'unknown') return `backend ${address} has not been checked yet`;
  return `backend ${address} is ${colors.red(verdict)}: ${oneLine(observers.find(({ ok }) => !ok)?.detail ?? reason)}`;
}
