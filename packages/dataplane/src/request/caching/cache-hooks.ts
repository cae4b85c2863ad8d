/** The calls with which the other phases of a request keep the cache informed. `cached-request.ts` implements them. */
import type { CacheEvent } from '@flotilla/shared';
import type { Field } from '../../message/field.ts';
import type { OutgoingRequest, ResponseHead } from '../../message/head.ts';
import type { BodyFraming } from '../../upstream/user.ts';

export interface CacheHooks {
  /** Null if no cache filter applies. */
  readonly event: CacheEvent | null;
  /** True if the client got a stored response because the fetch for this request has failed. */
  readonly hidesFailure: boolean;
  /** While this is true, the client must not slow the backend down, because other requests may be waiting. */
  readonly isStoring: boolean;
  /** Returns the request for the backend. A stale entry replaces the client's conditions, which are evaluated afterwards. */
  requestHead(head: OutgoingRequest): OutgoingRequest;
  /** Returns true if the client gets a stored response, and none of the backend's. */
  responseHead(head: ResponseHead, framing: BodyFraming): boolean;
  /** Gets the fields as the route and the filters have left them, and adds `Cache-Status`. A stored response has its own. */
  responseEdited(head: ResponseHead, fields: Field[]): void;
  content(buffer: Buffer, start: number, end: number): void;
  /** Returns true if `serveConfirmed` must follow. */
  responseEnd(trailers: readonly Field[] | null): boolean;
  serveConfirmed(): void;
  /** Called if the client would get an error instead of the backend's response. Returns false if that must happen. */
  serveInsteadOfError(): boolean;
  close(): void;
}
