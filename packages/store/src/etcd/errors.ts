/**
 * What a failed call means: whose fault, whether to try again, and what an operator can do. etcd tells errors apart by their texts, which
 * are part of its API (`rpctypes`); everything else says no more than that this member did not answer.
 */
import type { ServiceError } from '@grpc/grpc-js';
import { errorText } from '@flotilla/shared';
import type { StoreFault } from '../port.ts';
import type { EtcdOptions } from './options.ts';

export interface Failure {
  readonly fault: StoreFault;
  /** What happened, then what to do. */
  readonly words: string;
  readonly next: 'give up' | 'another member' | 'new token';
  /** The request may have taken effect all the same. */
  readonly isOpen?: boolean;
}

export const SILENCE: Failure = {
  fault: 'unreachable',
  words: 'no answer in time',
  next: 'another member',
  isOpen: true,
};

export const AUTHENTICATION_IS_OFF = 'etcdserver: authentication is not enabled';
/** An answer exceeds the limit of the client, or a proxy is at its own. */
export const RESOURCE_EXHAUSTED = 8;
/** That history is compacted already. */
export const OUT_OF_RANGE = 11;
const DEADLINE_EXCEEDED = 4;
/** What the library says where it had no connection. */
const UNSENT = /^(No connection established|Name resolution failed)/;

const FREE_SPACE =
  'Free some with "etcdctl compact" and "etcdctl defrag --cluster", or raise --quota-backend-bytes; then run "etcdctl alarm disarm".';

export function failureOf(error: unknown, { prefix, user }: EtcdOptions): Failure {
  // The library also throws errors without a gRPC status, for example on a closed channel.
  const { code, details = errorText(error) } = error as Partial<ServiceError>;
  const refused = (advice: string): Failure => ({ fault: 'refused', words: `${details}. ${advice}`, next: 'give up' });
  const oldToken: Failure = { fault: 'refused', words: details, next: 'new token' };
  switch (details) {
    case 'etcdserver: invalid auth token':
    case 'etcdserver: revision of auth store is old':
    case 'auth: revision in header is old':
      return oldToken;
    case 'etcdserver: user name is empty':
      // With a user: authentication was switched on after we had asked for a token.
      return user === null ? refused('It wants a user: give a name and password, or a client certificate.') : oldToken;
    case 'etcdserver: authentication failed, invalid user ID or password':
      return refused(`Check the name and password of the user ${user?.name ?? ''}.`);
    case 'etcdserver: permission denied': {
      const who = user === null ? 'The user of the client certificate' : `The user ${user.name}`;
      const command = `etcdctl role grant-permission ROLE readwrite --prefix=true "${prefix}"`;
      return refused(
        `${who} may not read and write all keys that begin with ${prefix}. Give it a role with: ${command}`,
      );
    }
    case 'etcdserver: request is too large':
      return refused('Set --max-request-bytes to its default, 1572864, or higher.');
    case 'etcdserver: mvcc: database space exceeded':
      return { fault: 'full', words: `${details}. ${FREE_SPACE}`, next: 'give up' };
    case 'etcdserver: too many requests':
      return {
        fault: 'throttled',
        words: `${details}. It has more to write than its disks take.`,
        next: 'another member',
      };
    case 'etcdserver: no leader':
      return { fault: 'unreachable', words: details, next: 'another member' };
    default:
      if (code === OUT_OF_RANGE) return { fault: 'refused', words: details, next: 'give up' };
      if (code === RESOURCE_EXHAUSTED) return { fault: 'throttled', words: details, next: 'give up' };
      return {
        fault: 'unreachable',
        words: plain(code, details),
        next: 'another member',
        isOpen: !UNSENT.test(details),
      };
  }
}

/** The library wraps the error of a connection into its own affairs, and OpenSSL into its source code. */
function plain(code: number | undefined, details: string): string {
  if (code === DEADLINE_EXCEEDED) return SILENCE.words;
  const [, error = details] =
    /Last error: (?:Error: )?(.+?)(?: \(\d{4}-[^)]+\))?\. Resolution note/s.exec(details) ?? [];
  const [, alert = error] = /SSL routines:[^:]*:([^:]+):/.exec(error) ?? [];
  return alert === 'Failed to connect' ? 'it ends the connection; does it want TLS?' : alert.trim();
}
