/** Reads for which the user should not have to wait, because the command is useful without their result. */
import { type ApiClient, UnreachableError } from '../client/index.ts';
import type { ApiContext } from './api-command.ts';

export const QUICK_READ_MS = 2_000;
/** The delay before each further server is tried in parallel, in case the previous ones are unresponsive. */
const HEAD_START_MS = 300;

/** Rejects after `timeoutMs` at the latest. Requests may then still be open, so the caller must exit the process. */
export function quickRead<T>(
  { client, servers }: ApiContext,
  read: (client: ApiClient) => Promise<T>,
  timeoutMs = QUICK_READ_MS,
): Promise<T> {
  const { promise, resolve, reject } = Promise.withResolvers<T>();
  // This attempt goes through all servers in order, so only its failure is final.
  read(client).then(resolve, reject);
  const tryAlso = (server: URL): void => void read(client.withServer(server)).then(resolve, () => undefined);
  const timeOut = (): void =>
    reject(new UnreachableError(servers.map(({ host }) => `${host}: no response in ${timeoutMs / 1_000} s`)));
  const timers = [
    ...servers.slice(1).map((server, index) => setTimeout(tryAlso, (index + 1) * HEAD_START_MS, server)),
    setTimeout(timeOut, timeoutMs),
  ];
  return promise.finally(() => timers.forEach((timer) => clearTimeout(timer)));
}
