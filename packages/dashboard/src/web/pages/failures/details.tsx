/** All that is known about one failed request. */
import type { AccessRecord, FailedRequest } from '@flotilla/shared/api';
import { cacheEventText } from '@flotilla/shared/cache';
import { backendName } from '../../cluster/backend-names.ts';
import { backendKey } from '../../cluster/health.ts';
import { href } from '../../shell/location.ts';
import { count, latency } from '../../ui/format.ts';
import { Time } from '../../ui/labels.tsx';
import { Facts } from '../../ui/page.tsx';
import { explanationOf } from './reasons.ts';

const PHASES = [
  ['queueMs', 'Filters and queue'],
  ['connectMs', 'Connect'],
  ['headMs', 'Wait for the response'],
  ['bodyMs', 'Response body'],
] as const;

export const requestText = ({ method, host = '', target = '', protocol = '', listener }: AccessRecord): string =>
  method === undefined ? `${protocol.toUpperCase()} connection to ${listener}`.trim() : `${method} ${host}${target}`;

const withCode = (text: string) => text.split('`').map((part, at) => (at % 2 === 1 ? <code>{part}</code> : part));

/** Shows text that a client has sent. Its fact is omitted if it is empty. */
const clientText = (text = '') =>
  text !== '' && (
    <code>
      <bdi>{text}</bdi>
    </code>
  );

function Timing({ access }: { access: AccessRecord }) {
  const { durationMs = 0 } = access;
  const isTimed = PHASES.some(([field]) => typeof access[field] === 'number');
  const phase = (ms: number | null = null) => (
    <>
      <span class={ms === null ? 'quiet' : 'num'}>{ms === null ? 'not completed' : latency(ms)}</span>
      {ms !== null && durationMs > 0 && (
        <span class="failures-bar" style={{ width: `${Math.min(100, (100 * ms) / durationMs)}%` }} />
      )}
    </>
  );
  if (!isTimed)
    return (
      access.method !== undefined &&
      (access.backend ?? '') !== '' && (
        <p class="hint">
          The phases were not timed. They are for requests in the access log (the listener's{' '}
          <code>accessLog.sampleRatio</code>), and while <code>flotilla trace</code> runs.
        </p>
      )
    );
  const phases = Object.fromEntries(PHASES.map(([field, name]) => [name, phase(access[field])]));
  return (
    <>
      <p class="failures-subtitle">{(access.attempts ?? 0) > 0 ? 'Timing of the last attempt' : 'Timing'}</p>
      <Facts layout="facts failures-timing" facts={phases} />
    </>
  );
}

export function Details({ failure: { node, time, access } }: { failure: FailedRequest }) {
  const { listener, status, reason, pool = '', backend = '', attempts = 0, durationMs, bytesIn, bytesOut } = access;
  const { meaning, advice } = explanationOf(access);
  const { outcome } = access;
  const facts = {
    Request: clientText(requestText(access)),
    Status: (
      <>
        {status === 0 ? 'None' : status} <code class="tag">{outcome}</code>{' '}
        {reason !== '' && reason !== outcome && <code class="tag">{reason}</code>}
      </>
    ),
    'Request ID': clientText(access.requestId),
    "Client's ID": clientText(access.clientRequestId),
    "Response's ID": clientText(access.responseRequestId),
    'Server name': clientText(access.serverName),
    'Trace ID': clientText(access.traceId),
    Time: [<Time ms={Date.parse(time)} />, ' ', <small>{time}</small>],
    Client: clientText(access.client),
    'Received by': (
      <>
        node {node}, listener <a href={href('map', { listener })}>{listener}</a>
        {access.protocol !== undefined && `, ${access.protocol}`}
      </>
    ),
    Pool: pool !== '' && (
      <>
        <a href={href('backends', { pool })}>{pool}</a> · <a href={href('map', { pool })}>Show on the map</a>
      </>
    ),
    Backend: backend !== '' && (
      <a href={href('backends', { pool, backend: backendKey(pool, backend) })}>{backendName(pool, backend)}</a>
    ),
    Retries: access.method !== undefined && (attempts === 0 ? 'None' : attempts),
    Duration: durationMs !== undefined && latency(durationMs),
    Cache: clientText(access.cache && cacheEventText(access.cache)),
    'Queued because of': clientText(access.queueReason),
    Size:
      bytesIn !== undefined &&
      bytesOut !== undefined &&
      `${count(bytesIn, 'byte')} received, ${count(bytesOut, 'byte')} sent`,
  };
  return (
    <div class="failures-details">
      <div class="panel bad-edge failures-cause">
        <strong>{withCode(meaning)}</strong> {withCode(advice)}
        {access.retried === true && ' This attempt was retried, so the client may have seen no error.'}
      </div>
      <Facts facts={facts} />
      <Timing access={access} />
    </div>
  );
}
