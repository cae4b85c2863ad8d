/** Sends requests to the steering agent, and waits for their responses. */
import type { FromSteering, SteeringPort, ToSteering } from '@flotilla/shared';

/** The type of the response to each type of request. */
const RESPONSE_TYPES = { closing: 'closed', flush: 'flushed', locate: 'located', recall: 'recalled' } as const;

type Request = Extract<ToSteering, { type: keyof typeof RESPONSE_TYPES }>;
type Response<R extends Request> = Extract<FromSteering, { type: (typeof RESPONSE_TYPES)[R['type']] }>;

const keyOf = (type: string, message: object): string => ('id' in message ? `${type} ${String(message.id)}` : type);

export class AgentRequests {
  readonly #pending = new Map<string, (response: unknown) => void>();
  #count = 0;

  nextId(): number {
    return ++this.#count;
  }

  /** Resolves with null after the timeout. */
  async send<R extends Request>(agent: SteeringPort, request: R, timeoutMs: number): Promise<Response<R> | null> {
    const key = keyOf(RESPONSE_TYPES[request.type], request);
    const { promise, resolve } = Promise.withResolvers<unknown>();
    const timer = setTimeout(() => resolve(null), timeoutMs).unref();
    this.#pending.set(key, resolve);
    agent.send(request);
    const response = await promise;
    clearTimeout(timer);
    this.#pending.delete(key);
    return response as Response<R> | null;
  }

  onResponse(response: Response<Request>): void {
    this.#pending.get(keyOf(response.type, response))?.(response);
  }
}
