/** Explains the reasons of `docs/reference.md` that can come with a status of 500 or more. */
import type { AccessRecord } from '@flotilla/shared/api';

/** What happened, and what to do. Backticks mark code. */
type Explanation = readonly [meaning: string, advice: string];

const MORE_CAPACITY = "Add backends, or raise the pool's `upstream.maxConnections` or `upstream.maxPending`.";
const CHECK_NETWORK = 'Check that the backend is running, and that this node can reach its address.';
const CHECK_LOG = "Check the node's log.";

const REASONS: Readonly<Record<string, Explanation>> = {
  'no-route': [
    'No route of the listener matches the request.',
    'Add a route. The Explain page shows which were tried.',
  ],
  'no-backend': ['The pool had no available backend.', 'The Backends page shows why each one is unavailable.'],
  overload: ['The node lacked CPU time or memory and rejected new requests.', 'Add nodes, proxy threads or memory.'],
  'buffer-full': [
    'The node could not buffer the body.',
    'Raise `bufferMaxBytes`, or check `bufferDir`. The log has the cause.',
  ],
  'no-socket': [
    'The node had no port, file descriptor or memory for a backend connection.',
    'Raise the limit of open files, or widen the range of local ports.',
  ],
  'queue-full': ['Too many requests were waiting for a backend.', MORE_CAPACITY],
  'queue-timeout': ['The request waited for a backend longer than `upstream.queueTimeoutMs`.', MORE_CAPACITY],
  'upstream-connect-failure': ['None of the backends that were tried accepted the connection.', CHECK_NETWORK],
  'upstream-connect-timeout': [
    'The backend did not accept the connection within `upstream.connectTimeoutMs`.',
    CHECK_NETWORK,
  ],
  'upstream-tls-failure': [
    'The TLS handshake with the backend failed.',
    "Check the pool's `upstream.tls` and the backend's certificate.",
  ],
  'upstream-reset': [
    'The backend closed the connection before its response was complete.',
    "Check the backend's log for a crash or restart.",
  ],
  'upstream-timeout': [
    'The backend did not respond in time.',
    'Check why it is slow, or raise `timeouts.requestMs` or `upstream.responseTimeoutMs`.',
  ],
  'upstream-invalid-response': [
    "The backend's response is not valid HTTP.",
    "Check the backend, and the pool's `upstream.protocol`.",
  ],
  'upstream-protocol-unsupported': [
    "The request cannot be sent over the pool's protocol.",
    "Check the pool's `upstream.protocol`.",
  ],
  'response-too-large': ['The response is larger than `maxResponseBodyBytes`.', 'Raise that limit.'],
  'filter-failed': ['A filter threw an error.', CHECK_LOG],
  'filter-timeout': ['A filter was still waiting at the request timeout.', 'Check the service that it calls.'],
  denied: ['A `deny` filter rejected the request.', 'The Explain page shows which filters apply.'],
  maintenance: ['A `maintenance` filter is enabled.', 'Set its `enabled` to false when the work is done.'],
  'auth-overloaded': ['Too many password checks were waiting.', 'Put a `rate-limit` filter before `basic-auth`.'],
  'auth-unavailable': [
    'The server of `forward-auth` sent no usable response in time.',
    "Check that server and the node's log.",
  ],
  'login-failed': ['The response of the OpenID Connect provider is unusable.', CHECK_LOG],
  'provider-unavailable': ['The JWKS server or the OpenID Connect provider is failing.', CHECK_LOG],
  'loop-detected': [
    'The request passed through Flotilla several times.',
    'Check whether a pool points to its own listener.',
  ],
  'client-abort': [
    'The client closed the connection before the error response was complete.',
    "Search the backend's log for the request ID.",
  ],
};

export function explanationOf({ reason, status, backend = '' }: AccessRecord): Explanation {
  if (reason === '' && backend !== '')
    return [`The backend itself responded with ${status}.`, "Search the backend's log for the request ID."];
  if (reason === '')
    return [`A route or filter responded with ${status}.`, 'The Explain page shows which route and filters apply.'];
  // Plug-ins choose their own reasons, which could also be the name of a property of all objects.
  const known = Object.hasOwn(REASONS, reason) ? REASONS[reason] : undefined;
  return (
    known ?? ['The proxy or a filter rejected the request.', 'Look up the reason in the reference or the plug-in.']
  );
}
