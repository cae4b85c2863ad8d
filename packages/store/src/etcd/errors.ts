/**
 * Classifies failed etcd calls: the kind of error, whether to retry, and advice for the operator. etcd distinguishes
 * errors by their messages, which are part of its API (`rpctypes`). Unknown errors mean that the member is unreachable.
 */
import type { ServiceError } from '@grpc/grpc-js';
import { errorText } from '@flotilla/shared';
import type { StoreErrorKind } from '../port.ts';
import type { EtcdOptions } from './options.ts';

export interface Failure {
  readonly kind: StoreErrorKind;
  /** What happened, then what to do. */
  readonly message: string;
  readonly next: 'give up' | 'another member' | 'new token';
  /** Whether the request may have taken effect despite the error. */
  readonly isIndeterminate?: boolean;
}

export const TIMEOUT: Failure = {
  kind: 'unreachable',
  message: 'the request timed out',
  next: 'another member',
  isIndeterminate: true,
};

export const AUTHENTICATION_IS_OFF = 'etcdserver: authentication is not enabled';
/** gRPC status: a response exceeds the client's size limit, or a proxy has reached one of its limits. */
export const RESOURCE_EXHAUSTED = 8;
/** gRPC status: the requested revision has been compacted. */
export const OUT_OF_RANGE = 11;
const DEADLINE_EXCEEDED = 4;
/** grpc-js errors which guarantee that the request was never sent. */
const UNSENT = /^(No connection established|Name resolution failed)/;

const FREE_SPACE =
  'Free some with "etcdctl compact" and "etcdctl defrag --cluster", or raise --quota-backend-bytes; then run "etcdctl alarm disarm".';

export function failureOf(error: unknown, { prefix, user }: EtcdOptions): Failure {
  // The library also throws errors without a gRPC status, for example on a closed channel.
  const { code, details = errorText(error) } = error as Partial<ServiceError>;
  const refused = (advice: string): Failure => ({ kind: 'refused', message: `${details}. ${advice}`, next: 'give up' });
  const oldToken: Failure = { kind: 'refused', message: details, next: 'new token' };
  switch (details) {
    case 'etcdserver: invalid auth token':
    case 'etcdserver: revision of auth store is old':
    case 'auth: revision in header is old':
      return oldToken;
    case 'etcdserver: user name is empty':
      // If a user is configured, authentication was enabled after the client last requested a token.
      return user === null
        ? refused('Authentication is required: configure a user name and password, or a client certificate.')
        : oldToken;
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
      return { kind: 'full', message: `${details}. ${FREE_SPACE}`, next: 'give up' };
    case 'etcdserver: too many requests':
      return {
        kind: 'throttled',
        message: `${details}. Its disks cannot keep up with the writes.`,
        next: 'another member',
      };
    case 'etcdserver: no leader':
      return { kind: 'unreachable', message: details, next: 'another member' };
    default:
      if (code === OUT_OF_RANGE) return { kind: 'refused', message: details, next: 'give up' };
      if (code === RESOURCE_EXHAUSTED) return { kind: 'throttled', message: details, next: 'give up' };
      return {
        kind: 'unreachable',
        message: simplifyMessage(code, details),
        next: 'another member',
        isIndeterminate: !UNSENT.test(details),
      };
  }
}

/** Extracts the underlying error from the verbose messages of grpc-js and OpenSSL. */
function simplifyMessage(code: number | undefined, details: string): string {
  if (code === DEADLINE_EXCEEDED) return TIMEOUT.message;
  const [, error = details] =
    /Last error: (?:Error: )?(.+?)(?: \(\d{4}-[^)]+\))?\. Resolution note/s.exec(details) ?? [];
  const [, alert = error] = /SSL routines:[^:]*:([^:]+):/.exec(error) ?? [];
  return alert === 'Failed to connect' ? 'the connection was closed; check whether etcd requires TLS' : alert.trim();
}
