/** Responds to a request that cannot be parsed, and therefore never enters the pipeline. */
import type { HeadInput } from '../http1/head-input.ts';
import type { HttpError } from '../message/errors.ts';
import type { RequestHead } from '../message/head.ts';
import { errorReply, writeReply } from '../message/reply.ts';
import type { ClientSide } from './client.ts';
import type { HttpEngine } from './engine.ts';
import { logRefused } from './reporting/log.ts';
import { REQUEST_ID } from './headers/request-id.ts';

/** Sends, counts and logs the error. The caller must close the connection or stream. */
export function refuse(
  client: ClientSide,
  error: HttpError,
  engine: HttpEngine,
  input: HeadInput<RequestHead> | null = null,
): void {
  const { out, stats } = client;
  const requestId = engine.nextRequestId();
  stats.request('', '', error.status, 0);
  stats.error(error.reason);
  const reply = errorReply(error);
  writeReply(out, { ...reply, fields: [engine.dateField(), REQUEST_ID.with(requestId), ...reply.fields] }, false, true);
  stats.bytesOut += out.takeBytes();
  const refusal = { requestId, status: error.status, reason: error.reason };
  logRefused(client, engine.context, refusal, {
    head: input === null ? null : (input.head ?? input.raw.slice(input.startLine)),
    bodyBytes: reply.body.length,
  });
}
