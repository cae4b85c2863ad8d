/**
 * Wraps the AWS SDK client so that every command has a deadline and fails with a `StoreError`. The SDK handles signing,
 * retries and clock skew, and its default provider chain finds and refreshes credentials.
 */
import type {
  $Command,
  DynamoDBClientResolvedConfig,
  ServiceInputTypes,
  ServiceOutputTypes,
} from '@aws-sdk/client-dynamodb';
import { DynamoDBClient } from '@aws-sdk/client-dynamodb';
import { defaultProvider } from '@aws-sdk/credential-provider-node';
import { StoreError } from '../port.ts';
import type { TableLocation } from './errors.ts';
import { isConflict, isCredentialsError, isRejection, storeError } from './errors.ts';
import { ATTEMPT_TIMEOUT_MS } from './limits.ts';
import type { DynamoOptions } from './options.ts';

type Command<Input extends ServiceInputTypes, Output extends ServiceOutputTypes> = $Command<
  Input,
  Output,
  DynamoDBClientResolvedConfig,
  ServiceInputTypes,
  ServiceOutputTypes
>;

export class Client {
  readonly location: TableLocation;
  readonly #client: DynamoDBClient;

  private constructor(client: DynamoDBClient, location: TableLocation) {
    this.#client = client;
    this.location = location;
  }

  static async create({ table, region, endpoint }: DynamoOptions): Promise<Client> {
    const client = new DynamoDBClient({
      ...(region === null ? {} : { region }),
      ...(endpoint === null ? {} : { endpoint }),
      // Bypass the cache, so that keys in a profile can be rotated without restarting the node.
      credentials: defaultProvider({ ignoreCache: true }),
      requestHandler: {
        connectionTimeout: ATTEMPT_TIMEOUT_MS,
        requestTimeout: ATTEMPT_TIMEOUT_MS,
        throwOnRequestTimeout: true,
      },
    });
    try {
      return new Client(client, { table, region: await client.config.region() });
    } catch {
      // A missing region is the only possible cause.
      const advice = `Write dynamodb://${table}?region=REGION, or set AWS_REGION.`;
      throw new StoreError('refused', `DynamoDB table ${table}: the region is missing. ${advice}`);
    }
  }

  /** Sends a command. A failed condition is rethrown unchanged (see `isConflict`). */
  async send<Input extends ServiceInputTypes, Output extends ServiceOutputTypes>(
    command: Command<Input, Output>,
    signal: AbortSignal,
  ): Promise<Output> {
    let last: unknown = null;
    // An attempt without a definite response may have taken effect, regardless of how later attempts end.
    let isIndeterminate = false;
    command.middlewareStack.add(
      (next) => async (request) => {
        const wasIndeterminate = isIndeterminate;
        isIndeterminate = true;
        try {
          return await next(request);
        } catch (error) {
          last = error;
          isIndeterminate = wasIndeterminate || !isRejection(error);
          throw error;
        }
      },
      { step: 'finalizeRequest', priority: 'low' },
    );
    try {
      return await unlessAborted(signal, this.#client.send(command, { abortSignal: signal }));
    } catch (error) {
      // If the deadline expires between attempts, the SDK does not report the error that caused the retry.
      const reason: unknown = signal.aborted ? (last ?? signal.reason) : error;
      if (isConflict(reason)) throw reason;
      if (isCredentialsError(reason)) this.#renewCredentials();
      throw storeError(reason, this.location, isIndeterminate);
    }
  }

  close(): void {
    this.#client.destroy();
  }

  /** Forces a refresh, because the SDK caches credentials without an expiry time forever. */
  #renewCredentials(): void {
    this.#client.config.credentials({ forceRefresh: true }).catch(() => {
      // The next command fails with the same error and reports it.
    });
  }
}

/**
 * Rejects when the signal aborts, and lets `work` continue. The SDK's own abort signal does not cancel a credential
 * lookup.
 */
export async function unlessAborted<T>(signal: AbortSignal, work: Promise<T>): Promise<T> {
  const { promise: aborted, reject } = Promise.withResolvers<never>();
  const stop = (): void => reject(signal.reason);
  if (signal.aborted) stop();
  signal.addEventListener('abort', stop, { once: true });
  try {
    return await Promise.race([work, aborted]);
  } finally {
    signal.removeEventListener('abort', stop);
  }
}
