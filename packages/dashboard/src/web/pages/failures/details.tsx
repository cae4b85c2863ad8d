/** All that is known about one failed request. */
import type { AccessRecord, FailedRequest } from '@flotilla/shared/api';
import { cacheEventText } from '@flotilla/shared/cache';
import type { ComponentChildren } from 'preact';
import { backendName } from '../../cluster/backend-names.ts';
import { backendKey } from '../../cluster/health.ts';
import { href } from '../../shell/location.ts';
import { count, latency } from '../../ui/format.ts';
import { Time } from '../../ui/labels.tsx';
import { explanationOf, outcomeNameOf } from './reasons.ts';

const PHASES = [
  ['queueMs', 'Filters and queue'],
  ['connectMs', 'Connect'],
  ['headMs', 'Wait for the response'],
  ['bodyMs', 'Response body'],
] as const;

export const requestText = ({ method, host = '', target = '', protocol = '', listener }: AccessRecord): string =>
  method === undefined ? `${protocol.toUpperCase()} connection to ${listener}`.trim() : `${method} ${host}${target}`;

const withCode = (text: string) => text.split('`').map((part, at) => (at % 2 === 1 ? <code>{part}</code> : part));

function Fact({ name, children }: { name: string; children: ComponentChildren }) {
  return (
    <>
      <dt>{name}</dt>
      <dd>{children}</dd>
    </>
  );
}

/** Shows text that a client has sent. It is omitted if it is empty. */
function TextFact({ name, text = '' }: { name: string; text: string | undefined }) {
  if (text === '') return null;
  return (
    <Fact name={name}>
      <code>
        <bdi>{text}</bdi>
      </code>
    </Fact>
  );
}

function Timing({ access }: { access: AccessRecord }) {
  const { durationMs = 0 } = access;
  const isTimed = PHASES.some(([field]) => typeof access[field] === 'number');
  const phase = (name: string, ms: number | null = null) => (
    <Fact name={name}>
      <span class={ms === null ? 'quiet' : 'num'}>{ms === null ? 'not completed' : latency(ms)}</span>
      {ms !== null && durationMs > 0 && (
        <span class="failures-bar" style={{ width: `${Math.min(100, (100 * ms) / durationMs)}%` }} />
      )}
    </Fact>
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
  return (
    <>
      <p class="failures-subtitle">{(access.attempts ?? 0) > 0 ? 'Timing of the last attempt' : 'Timing'}</p>
      <dl class="facts failures-timing">{PHASES.map(([field, name]) => phase(name, access[field]))}</dl>
    </>
  );
}

export function Details({ failure: { node, time, access } }: { failure: FailedRequest }) {
  const { listener, status, reason, pool = '', backend = '', attempts = 0, durationMs, bytesIn, bytesOut } = access;
  const { meaning, advice } = explanationOf(access);
  const outcome = outcomeNameOf(access);
  return (
    <div class="failures-details">
      <div class="panel bad-edge failures-cause">
        <strong>{withCode(meaning)}</strong> {withCode(advice)}
        {access.retried === true && ' This attempt was retried, so the client may have seen no error.'}
      </div>
      <dl class="facts">
        <TextFact name="Request" text={requestText(access)} />
        <Fact name="Status">
          {status === 0 ? 'None' : status} <code class="tag">{outcome}</code>{' '}
          {reason !== '' && reason !== outcome && <code class="tag">{reason}</code>}
        </Fact>
        <TextFact name="Request ID" text={access.requestId} />
        <TextFact name="Client's ID" text={access.clientRequestId} />
        <TextFact name="Response's ID" text={access.responseRequestId} />
        <TextFact name="Server name" text={access.serverName} />
        <TextFact name="Trace ID" text={access.traceId} />
        <Fact name="Time">
          <Time ms={Date.parse(time)} /> <small>{time}</small>
        </Fact>
        <TextFact name="Client" text={access.client} />
        <Fact name="Received by">
          node {node}, listener <a href={href('map', { listener })}>{listener}</a>
          {access.protocol !== undefined && `, ${access.protocol}`}
        </Fact>
        {pool !== '' && (
          <Fact name="Pool">
            <a href={href('backends', { pool })}>{pool}</a> · <a href={href('map', { pool })}>Show on the map</a>
          </Fact>
        )}
        {backend !== '' && (
          <Fact name="Backend">
            <a href={href('backends', { pool, backend: backendKey(pool, backend) })}>{backendName(pool, backend)}</a>
          </Fact>
        )}
        {access.method !== undefined && <Fact name="Retries">{attempts === 0 ? 'None' : attempts}</Fact>}
        {durationMs !== undefined && <Fact name="Duration">{latency(durationMs)}</Fact>}
        <TextFact name="Cache" text={access.cache && cacheEventText(access.cache)} />
        <TextFact name="Queued because of" text={access.queueReason} />
        {bytesIn !== undefined && bytesOut !== undefined && (
          <Fact name="Size">{`${count(bytesIn, 'byte')} received, ${count(bytesOut, 'byte')} sent`}</Fact>
        )}
      </dl>
      <Timing access={access} />
    </div>
  );
}
