/**
 * Converts AWS errors to `StoreError`s with messages for operators. The original error is never attached: after a
 * signature mismatch, AWS echoes the signed headers, which include the session token.
 */
import type { StoreErrorKind } from '../port.ts';
import { StoreError } from '../port.ts';

export interface TableLocation {
  readonly table: string;
  readonly region: string;
}

type Rejection = 'capacity' | 'table' | 'request' | 'permissions' | 'credentials' | 'no credentials';

/**
 * Errors, by their AWS name, that guarantee that nothing was written. After any other error, the outcome is unknown.
 */
const REJECTIONS: Readonly<Partial<Record<string, Rejection>>> = {
  LimitExceededException: 'capacity',
  ProvisionedThroughputExceededException: 'capacity',
  RequestLimitExceeded: 'capacity',
  ThrottlingException: 'capacity',
  ResourceNotFoundException: 'table',
  ValidationException: 'request',
  AccessDeniedException: 'permissions',
  // The next two come from AWS STS.
  AccessDenied: 'credentials',
  ExpiredToken: 'credentials',
  ExpiredTokenException: 'credentials',
  IncompleteSignature: 'credentials',
  IncompleteSignatureException: 'credentials',
  InvalidClientTokenId: 'credentials',
  InvalidSignatureException: 'credentials',
  MissingAuthenticationToken: 'credentials',
  MissingAuthenticationTokenException: 'credentials',
  RequestExpired: 'credentials',
  SignatureDoesNotMatch: 'credentials',
  UnrecognizedClientException: 'credentials',
  CredentialsProviderError: 'no credentials',
  TokenProviderError: 'no credentials',
};

const nameOf = (error: unknown): string => (error instanceof Error ? error.name : typeof error);

export const isConflict = (error: unknown): boolean => nameOf(error) === 'ConditionalCheckFailedException';
export const isRejection = (error: unknown): boolean => REJECTIONS[nameOf(error)] !== undefined;
/** Whether AWS rejected the credentials, which may have been rotated since they were loaded. */
export const isCredentialsError = (error: unknown): boolean => REJECTIONS[nameOf(error)] === 'credentials';

/** `isIndeterminate` means that an earlier attempt may have taken effect. */
export function storeError(error: unknown, location: TableLocation, isIndeterminate: boolean): StoreError {
  const rejection = REJECTIONS[nameOf(error)];
  const message = rejection === undefined ? describeFailure(error) : describeRejection(rejection, error, location);
  const kind =
    rejection === undefined || isIndeterminate ? 'unreachable' : rejection === 'capacity' ? 'throttled' : 'refused';
  return tableError(kind, message, location);
}

/** The error for a batch that still has unprocessed items at the deadline, which is how DynamoDB throttles batches. */
export function unprocessedItemsError(location: TableLocation): StoreError {
  return tableError('throttled', `deletes are throttled. ${MORE_CAPACITY}`, location);
}

function tableError(kind: StoreErrorKind, message: string, { table, region }: TableLocation): StoreError {
  return new StoreError(kind, `DynamoDB table ${table} in ${region}: ${message}`);
}

const MORE_CAPACITY = 'If this persists, raise its capacity or switch to on-demand billing.';
const CHECK_IDENTITY = 'Run "aws sts get-caller-identity" on this machine for details.';

function describeRejection(rejection: Rejection, error: unknown, location: TableLocation): string {
  const detail = error instanceof Error ? error.message : '';
  switch (rejection) {
    case 'capacity':
      return `requests are throttled (${detail}). ${MORE_CAPACITY}`;
    case 'table':
      return `there is no such table. Check its name and region, or create it: ${createTableCommand(location)}`;
    case 'request':
      return `the request is invalid (${detail}). Create a table for Flotilla with: ${createTableCommand(location)}`;
    case 'permissions':
      return `this node lacks a permission (${detail}). Allow this action in its IAM policy.`;
    case 'credentials':
      return `AWS does not accept the credentials of this node (${nameOf(error)}). Renew them, and check the clock. ${CHECK_IDENTITY}`;
    case 'no credentials':
      return `this node found no AWS credentials. Give it a role, a profile, or a key in the environment. ${CHECK_IDENTITY}`;
  }
}

function describeFailure(error: unknown): string {
  const name = nameOf(error);
  const advice = 'Check the network and the region.';
  if (name === 'TimeoutError') return `the request timed out. ${advice}`;
  // A system error such as ECONNREFUSED, whose message includes the address.
  if (error instanceof Error && 'code' in error) return `the connection failed (${error.message}). ${advice}`;
  return `the service failed (${name}). Check https://health.aws.amazon.com for known outages.`;
}

function createTableCommand({ table, region }: TableLocation): string {
  return (
    `aws dynamodb create-table --region ${region} --table-name ${table} --billing-mode PAY_PER_REQUEST ` +
    '--attribute-definitions AttributeName=log,AttributeType=S AttributeName=key,AttributeType=S ' +
    '--key-schema AttributeName=log,KeyType=HASH AttributeName=key,KeyType=RANGE'
  );
}
