/**
 * Assigns the ID that identifies a request in X-Request-Id and in the log. An ID from a trusted proxy is used
 * everywhere. An ID from any other client is only echoed and logged; the backend gets a generated one, because it may
 * rely on IDs being unique.
 */
import { type Field, FieldName } from '../../message/field.ts';
import { FIELD } from '../../message/known-fields.ts';
import type { Exchange } from '../exchange.ts';

/** Client IDs are accepted only if they are printable ASCII and short enough to log. */
const SANE_ID = /^[\x21-\x7e]{1,128}$/;

export const REQUEST_ID = new FieldName('X-Request-Id');

/** Assigns the request ID if it has none yet. Returns X-Request-Id for the response, or null if the ID is empty. */
export function identify(exchange: Exchange): Field | null {
  if (exchange.idField !== null) return exchange.idField;
  const { head, engine, trusted } = exchange;
  const given = head.find(FIELD.requestId)?.value;
  if (given !== undefined && trusted) exchange.requestId = given;
  else {
    exchange.requestId = engine.nextRequestId();
    if (given !== undefined && SANE_ID.test(given)) exchange.clientRequestId = given;
  }
  const shown = exchange.clientRequestId || exchange.requestId;
  return shown === '' ? null : (exchange.idField = REQUEST_ID.with(shown));
}

/** Returns the ID that the client got if the backend, a route or a filter has set its own, and '' otherwise. */
export function responseRequestId({ sentFields, idField }: Exchange): string {
  const sent = sentFields.find(({ id }) => id === FIELD.requestId)?.value ?? '';
  return sent !== idField?.value && SANE_ID.test(sent) ? sent : '';
}
