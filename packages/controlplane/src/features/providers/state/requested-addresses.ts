/** Connects submitted `address` resources to the allocator. */
import { isObject } from '@flotilla/shared';
import { ID_PATTERN, schemaAt } from '@flotilla/shared/schema';
import { clusterLevel } from '../../../state/feature-level.ts';
import { allocatedIp } from '../../configuration/state/index.ts';
import { AddressRequestSchema, allocateAddress, releaseAddress } from './address-allocation.ts';
import { resourceKey } from './reads.ts';
import type { AddressRequest } from './resources.ts';
import { readShape, type Reviewer, roomFor, selectClaim } from './reviewer.ts';

const NAME = new RegExp(ID_PATTERN);

/** Specific requests are served first, so that others do not take an address that clients already use. */
export function addressRank(request: unknown): number {
  const { required, preferred } = isObject(request) ? request : {};
  return required === undefined ? (preferred === undefined ? 2 : 1) : 0;
}

export const reviewAddress: Reviewer = (context, row) => {
  const { name, claims } = row;
  const before = allocatedIp(context.state, name);
  const { winner, reasons } = selectClaim(claims, ({ value }) => {
    if (!NAME.test(name)) return { reason: `the name must match ${ID_PATTERN}` };
    const request = readShape<AddressRequest>(schemaAt(AddressRequestSchema, clusterLevel(context.state)), value);
    if ('reason' in request) return request;
    const reason = allocateAddress(context, name, request.value);
    return reason === null ? request : { reason };
  });
  if (winner === undefined) releaseAddress(context, name);
  const needs = winner === undefined ? [roomFor('address')] : [];
  if (before === allocatedIp(context.state, name)) return { reasons, needs, changed: [] };
  const released = before === undefined ? [] : [roomFor('address'), roomFor('listener')];
  return { reasons, needs, changed: [resourceKey(row), ...released] };
};
