/** Finds the CA from which the clients of one server name are asked for a certificate. */
import type { ListenerTable } from '../../routing/table.ts';

const ANY_REQUEST = {
  path: '/',
  query: '',
  method: 'GET',
  clientIp: '0.0.0.0',
  header: () => undefined,
  headerLines: () => [],
};

/** The handshake precedes all requests, so the route for `/` stands for the whole host. Returns the name of the CA. */
export function hostAuthority(listener: ListenerTable, serverName: string): string | null {
  if (listener.spec.protocol !== 'https' || serverName === '') return null;
  const route = listener.matchHttp({ ...ANY_REQUEST, host: serverName.replace(/\.$/, '') });
  return route?.spec.filters?.find((filter) => filter.type === 'client-certificate')?.ca ?? null;
}
