/** The gRPC methods of `etcd.proto`, with the types of their messages. */
import { fileURLToPath } from 'node:url';
import { loadSync, type MethodDefinition, type ServiceDefinition } from '@grpc/proto-loader';
import type { Stored } from '../port.ts';

/** Revisions stay far below 2^53, so numbers represent them exactly. */
const services = loadSync(fileURLToPath(new URL('./etcd.proto', import.meta.url)), {
  longs: Number,
  enums: String,
  defaults: true,
});

export type Method<Request, Response> = MethodDefinition<Request, Response>;

function method<Request, Response>(service: string, name: string): Method<Request, Response> {
  return (services[`etcdserverpb.${service}`] as ServiceDefinition)[name] as unknown as Method<Request, Response>;
}

interface KeyValue {
  readonly key: string;
  readonly value: Buffer;
  /** Revision of the database at the last write of this key. The store uses it as the key's version. */
  readonly modRevision: number;
}

export interface KeyRange {
  readonly key: string;
  /** Exclusive. Without it, the range is a single key. */
  readonly rangeEnd?: string;
}

interface RangeRequest extends KeyRange {
  readonly limit?: number;
  /** Reads an earlier revision, which fails if that has been compacted. */
  readonly revision?: number;
  readonly keysOnly?: boolean;
}

interface PutRequest {
  readonly key: string;
  readonly value: Uint8Array;
}

interface TxnRequest {
  /** A `modRevision` of 0 matches a key that does not exist. */
  readonly compare: readonly { readonly target: 'MOD'; readonly key: string; readonly modRevision: number }[];
  readonly success: readonly { readonly requestPut: PutRequest }[];
}

interface WithHeader {
  /** `revision` is that of the whole database at the time of the response. */
  readonly header: { readonly revision: number };
}

interface WatchRequest {
  /** `fragment` lets etcd split a response that would exceed its message size limit. */
  readonly createRequest: { readonly key: string; readonly startRevision: number; readonly fragment: boolean };
}

export interface WatchResponse {
  readonly canceled: boolean;
  readonly events: readonly { readonly type: 'PUT' | 'DELETE'; readonly kv: KeyValue }[];
}

export const RANGE = method<RangeRequest, WithHeader & { readonly kvs: readonly KeyValue[] }>('KV', 'Range');
export const PUT = method<PutRequest, object>('KV', 'Put');
export const DELETE_RANGE = method<KeyRange, object>('KV', 'DeleteRange');
export const TXN = method<TxnRequest, WithHeader & { readonly succeeded: boolean }>('KV', 'Txn');
export const COMPACT = method<{ readonly revision: number }, object>('KV', 'Compact');
export const WATCH = method<WatchRequest, WatchResponse>('Watch', 'Watch');
export const AUTHENTICATE = method<{ readonly name: string; readonly password: string }, { readonly token: string }>(
  'Auth',
  'Authenticate',
);

export const toStored = ({ value, modRevision }: KeyValue): Stored => ({ value, version: modRevision });
