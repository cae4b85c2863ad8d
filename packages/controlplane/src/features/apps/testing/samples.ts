/** Apps, certificates and readers for the tests of the rules of apps. */
import { FlotillaError } from '@flotilla/shared';
import { TestAuthority } from '@flotilla/raft/testing';
import { readConfig } from '../../configuration/state/index.ts';
import type { AppLog } from './app-log.ts';

const authority = await TestAuthority.create();

export async function certificateOf(name: string, host: string) {
  const { cert, key } = await authority.issue(host);
  return { name, certPem: cert, keyPem: key };
}

/** The state machine orders nothing, so the directory is never contacted. */
export const ACME = { directory: 'https://ca.test/directory' };

export const appOf = (name: string, fields: object = {}) => ({
  app: name,
  hosts: [`${name}.test`],
  backends: ['127.0.0.1:1'],
  ...fields,
});

/** Returns the details of a refusal as one text. */
export function refusalOf(change: () => unknown): string {
  try {
    change();
  } catch (error) {
    if (!(error instanceof FlotillaError)) throw error;
    return [error.message, ...error.details.map(({ path, message }) => `${path}: ${message}`)].join('\n');
  }
  return 'accepted';
}

export const warningsOf = ({ warnings }: { readonly warnings: readonly { path: string; message: string }[] }): string =>
  warnings.map(({ path, message }) => `${path}: ${message}`).join('\n');

export function namesIn(log: AppLog, list: 'listeners' | 'pools' | 'certificates' | 'secrets'): string[] {
  return readConfig(log.state)[list].map(({ name }) => name);
}

export const routesOf = (log: AppLog, listener = 'http') => log.state.listeners.get(listener)?.routes ?? [];
export const backendOf = (log: AppLog, key = 'shop/127-0-0-1-1') => log.state.backends.get(key)?.config;
