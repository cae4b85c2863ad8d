/** Counts and logs the outcome of a TCP stream, a UDP session, or a connection that a listener has refused. */
import {
  type AccessRecord,
  ANY_REQUEST,
  type ListenerSpec,
  type OutcomeName,
  OUTCOMES,
  poolKind,
} from '@flotilla/shared';
import type { DataplaneContext } from '../base/context.ts';
import type { EvidenceRecorder } from '../metrics/evidence-recorder.ts';
import { countersOf } from '../metrics/route-counters.ts';
import { engineOf } from '../request/engine.ts';
import { clientNetwork } from '../routing/address.ts';
import type { RouteTable } from '../routing/table.ts';
import { outcomeOf } from '../upstream/ending.ts';

export interface EndedStream {
  readonly client: string;
  /** The SNI name if the listener terminates TLS or passes it through, otherwise ''. */
  readonly serverName: string;
  /** The reason why the proxy ended the stream, or '' if the client or backend did. */
  readonly reason: string;
  readonly outcome: OutcomeName;
  /** These are '' if none was chosen. */
  readonly pool: string;
  readonly backend: string;
  readonly startedMs: number;
  readonly bytesIn: number;
  readonly bytesOut: number;
}

export function logStream(
  context: DataplaneContext,
  spec: ListenerSpec,
  route: RouteTable | null,
  stream: EndedStream,
): void {
  if (route !== null) countEvidence(context.stats.listener(spec.name).evidence, route, stream);
  const { sampleRatio } = spec.accessLog;
  const isLogged = sampleRatio >= 1 || (sampleRatio > 0 && context.random() < sampleRatio);
  if (isLogged) context.accessLog(lineOf(context, spec, stream));
  if (OUTCOMES[stream.outcome].isFailure) reportFailure(context, spec, stream, isLogged);
}

function countEvidence(evidence: EvidenceRecorder, route: RouteTable, stream: EndedStream): void {
  const { outcome, client, pool, backend, bytesOut } = stream;
  // Many servers end a connection that they have served with a reset.
  const hasFailed = OUTCOMES[outcome].isFailure && !(outcome === 'stream-reset' && bytesOut > 0);
  if (hasFailed) evidence.failed(route, { outcome, client: clientNetwork(client), kind: poolKind(pool) });
  if (hasFailed || backend === '' || evidence.awaits(route) === undefined) return;
  const { id } = countersOf(route);
  evidence.served(id, clientNetwork(client));
  evidence.worked(id, [ANY_REQUEST, poolKind(pool)]);
}

/** Handles a connection or datagram that never became a stream. Only a failure is logged. */
export function logRefusal(context: DataplaneContext, spec: ListenerSpec, client: string, reason: string): void {
  const outcome = outcomeOf({ phase: 'stream', reason });
  if (!OUTCOMES[outcome].isFailure) return;
  const empty = { serverName: '', pool: '', backend: '', startedMs: context.nowMs(), bytesIn: 0, bytesOut: 0 };
  reportFailure(context, spec, { ...empty, client, reason, outcome }, false);
}

/** Counts and reports a failed attempt to connect that is followed by another. */
export function logRetriedStream(context: DataplaneContext, spec: ListenerSpec, attempt: EndedStream): void {
  const stats = context.stats.listener(spec.name).backend(attempt.pool, attempt.backend);
  stats.attempt(attempt.outcome);
  stats.retried(attempt.outcome);
  engineOf(context).retriedAttempts.report(() => ({ ...lineOf(context, spec, attempt), requestId: '', retried: true }));
}

function reportFailure(context: DataplaneContext, spec: ListenerSpec, stream: EndedStream, isLogged: boolean): void {
  const { pool, backend, outcome } = stream;
  const { failedStreams } = engineOf(context);
  const line = (): AccessRecord => ({ ...lineOf(context, spec, stream), requestId: '' });
  context.stats.listener(spec.name).backend(pool, backend).failed(outcome);
  if (!isLogged) failedStreams.log(outcome, line);
  failedStreams.report(line);
}

/** Streams have no HTTP status, so the entry has status 0, as in the metrics. */
function lineOf(context: DataplaneContext, spec: ListenerSpec, stream: EndedStream): Omit<AccessRecord, 'requestId'> {
  const { client, serverName, reason, outcome, pool, backend, startedMs, bytesIn, bytesOut } = stream;
  return {
    listener: spec.name,
    client,
    protocol: spec.protocol,
    serverName,
    status: 0,
    reason,
    outcome,
    pool,
    backend,
    durationMs: Math.round((context.nowMs() - startedMs) * 1000) / 1000,
    bytesIn,
    bytesOut,
  };
}
