/** Sends a stored response through the same steps as one of a backend. */
import type { ResponseHead } from '../../message/head.ts';
import { hasContent } from '../../message/reply.ts';
import { NO_FIELDS } from '../../message/field.ts';
import type { ResponseSource } from '../../message/response-source.ts';
import type { Exchange } from '../exchange.ts';
import { identify } from '../headers/request-id.ts';
import type { ResponseSender } from '../response-sender.ts';
import { STATE } from '../states.ts';

const PART_MAX_BYTES = 131_072;

class StoredBody implements ResponseSource {
  readonly #sender: ResponseSender;
  readonly #body: Buffer;
  readonly #length: number;
  #sentBytes = 0;
  #isPaused = true;
  #isSending = false;
  #isClosed = false;

  constructor(sender: ResponseSender, body: Buffer, length: number) {
    this.#sender = sender;
    this.#body = body;
    this.#length = length;
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    if (this.#isSending) return;
    this.#isSending = true;
    while (!this.#isPaused && !this.#isClosed) {
      const start = this.#sentBytes;
      this.#sentBytes = Math.min(this.#length, start + PART_MAX_BYTES);
      if (this.#sentBytes > start) this.#sender.constantContent(this.#body, start, this.#sentBytes);
      if (this.#sentBytes < this.#length) this.#sender.flush();
      else if (!this.#isClosed) {
        this.#isClosed = true;
        this.#sender.end(NO_FIELDS);
      }
    }
    this.#isSending = false;
  }

  cancel(): void {
    this.#isClosed = true;
  }

  release(): void {
    this.#isClosed = true;
  }
}

export function replay(exchange: Exchange, sender: ResponseSender, head: ResponseHead, body: Buffer): void {
  const hasBody = exchange.method !== 'HEAD' && hasContent(head.status);
  const source = new StoredBody(sender, body, hasBody ? body.length : 0);
  if (!sender.replaceSource(source)) return;
  identify(exchange);
  sender.head(head, hasBody ? 'length' : 'none');
  // A filter may have replaced the response.
  if (exchange.state === STATE.responding && sender.hasSource(source)) source.resume();
}
