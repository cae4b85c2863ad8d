/** The forwarding headers that are removed when a request arrives, so that neither rules nor backends rely on them. */
import { FIELD } from './known-fields.ts';
import { fieldMask, FORWARDING } from './select-fields.ts';

/** Proxies pass on the headers that they do not know, so these may come from a visitor. */
const FROM_PROXY = fieldMask(FIELD.clientCertificate, FIELD.forwardedLookalike);
/** A client's request ID is kept for its response and the log. Only the backend gets another one. */
const FROM_CLIENT = fieldMask(...FORWARDING.filter((id) => id !== FIELD.requestId));

export const forgedMask = (isTrustedProxy: boolean): number => (isTrustedProxy ? FROM_PROXY : FROM_CLIENT);
