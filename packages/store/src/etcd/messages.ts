/**
 * The calls of etcd that the store needs, with the numbers of their fields: https://etcd.io/docs/v3.5/dev-guide/api_reference_v3/.
 * Keys are whole ones here, with their prefix.
 */
import type { KeySpan, Pair, Replacement } from '../port.ts';
import { encode } from './protobuf.ts';
import type { Message } from './protobuf.ts';

export const METHODS = {
  range: '/etcdserverpb.KV/Range',
  put: '/etcdserverpb.KV/Put',
  deleteRange: '/etcdserverpb.KV/DeleteRange',
  transaction: '/etcdserverpb.KV/Txn',
  compact: '/etcdserverpb.KV/Compact',
  watch: '/etcdserverpb.Watch/Watch',
  authenticate: '/etcdserverpb.Auth/Authenticate',
} as const;

export interface KeyValue extends Pair {
  readonly version: number;
}

export const oneKey = (key: string): Buffer => encode([[1, key]]);

/** Fails if that revision has been compacted. */
export const oneKeyAt = (key: string, revision: number): Buffer =>
  encode([
    [1, key],
    [4, revision],
  ]);

/** What there is to know of it but its value. */
export const oneKeyWithoutValue = (key: string): Buffer =>
  encode([
    [1, key],
    [8, 1],
  ]);

export const firstKeys = ({ from, to }: KeySpan, count: number): Buffer =>
  encode([
    [1, from],
    [2, to],
    [3, count],
  ]);

export const allKeys = ({ from, to }: KeySpan): Buffer =>
  encode([
    [1, from],
    [2, to],
  ]);

export const onePut = ({ key, value }: Pair): Buffer =>
  encode([
    [1, key],
    [2, value],
  ]);

/** What was replaced before this revision. */
export const upTo = (revision: number): Buffer => encode([[1, revision]]);

const MODIFIED_AT = 2;

/** All or nothing: where the key is still at that version (0: where there is none), `first` and the new value. */
export function replacement({ key, value, version, first = [] }: Replacement): Buffer {
  const compare = encode([
    [2, MODIFIED_AT],
    [3, key],
    [6, version ?? 0],
  ]);
  const puts = [...first, { key, value }].map((pair) => encode([[2, onePut(pair)]]));
  return encode([[1, compare], ...puts.map((put) => [2, put] as const)]);
}

export const nameAndPassword = (name: string, password: string): Buffer =>
  encode([
    [1, name],
    [2, password],
  ]);

/** In parts, where more happened than a request may have bytes. */
const IN_FRAGMENTS = [8, 1] as const;

export const watchFrom = (key: string, revision: number): Buffer =>
  encode([[1, encode([[1, key], [3, revision], IN_FRAGMENTS])]]);

/** Of the whole database, when it answered. */
export const revisionOf = (answer: Message): number => answer.message(1).number(3);

export const pairsOf = (answer: Message): KeyValue[] => answer.messages(2).map(keyValue);

export const hasSucceeded = (answer: Message): boolean => answer.number(2) === 1;

export const tokenOf = (answer: Message): string => answer.bytes(2).toString();

export const isCanceled = (answer: Message): boolean => answer.number(4) === 1;

/** Without deletions. */
export const changesOf = (answer: Message): KeyValue[] =>
  answer
    .messages(11)
    .filter((event) => event.number(1) === 0)
    .map((event) => keyValue(event.message(2)));

const keyValue = (message: Message): KeyValue => ({
  key: message.bytes(1).toString(),
  value: message.bytes(5),
  version: message.number(3),
});
