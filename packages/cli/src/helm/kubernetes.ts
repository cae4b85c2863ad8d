/** Reads, patches and deletes Kubernetes objects with the service account of the pod. */
import { readFileSync } from 'node:fs';
import { EXIT, formatHostPort } from '@flotilla/shared';
import { sendRequest } from '@flotilla/shared/runtime';
import { CliError } from '../cli-error.ts';

const SERVICE_ACCOUNT = '/var/run/secrets/kubernetes.io/serviceaccount';
const TIMEOUT_MS = 30_000;
const NOT_FOUND = 404;

export interface Metadata {
  readonly name: string;
  readonly namespace?: string;
  readonly uid: string;
  readonly resourceVersion: string;
  readonly generation?: number;
  readonly labels?: Readonly<Record<string, string>>;
  readonly annotations?: Readonly<Record<string, string>>;
  readonly finalizers?: readonly string[];
}

/** Returns null if the object or its kind does not exist. */
async function request<T>(method: string, path: string, body?: object): Promise<T | null> {
  const { KUBERNETES_SERVICE_HOST: host = '', KUBERNETES_SERVICE_PORT: port = '443' } = process.env;
  const read = (name: string): string => readFileSync(`${SERVICE_ACCOUNT}/${name}`, 'utf8');
  const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
  const { status, text } = await sendRequest(`https://${formatHostPort({ host, port: Number(port) })}${path}`, {
    method,
    signal: AbortSignal.timeout(TIMEOUT_MS),
    tls: { ca: read('ca.crt') },
    headers: { authorization: `Bearer ${read('token').trim()}`, 'content-type': type },
    body: body === undefined ? null : JSON.stringify(body),
  });
  if (status === NOT_FOUND) return null;
  if (status >= 300) throw new CliError(EXIT.failure, `${method} ${path} failed with status ${status}: ${text}`);
  return JSON.parse(text) as T;
}

export const getObject = <T>(path: string): Promise<T | null> => request<T>('GET', path);

export const listObjects = async <T>(path: string): Promise<readonly T[]> =>
  (await getObject<{ readonly items: readonly T[] }>(path))?.items ?? [];

/** Applies a JSON merge patch, unless the object does not exist. */
export async function patchObject(path: string, patch: object): Promise<void> {
  await request('PATCH', path, patch);
}

/** Deletes the object, if it exists. */
export async function deleteObject(path: string, options: object): Promise<void> {
  await request('DELETE', path, options);
}
