/** Builds the target and the headers of a copy. */
import type { FilterRequest, HeaderField } from '@flotilla/shared';
import { EditableHeaders, toFields } from '../../filter/headers.ts';
import type { RequestView } from '../../filter/request.ts';
import { compileTarget, type TargetTemplate } from '../../filter/template.ts';
import { tokenList } from '../../message/field-lists.ts';
import { foldName } from '../../message/field-names.ts';
import { fieldOf } from '../../message/field.ts';
import { FIELD, idOfName } from '../../message/known-fields.ts';
import { fieldMask, FORWARDING, HOP_BY_HOP, isInMask } from '../../message/select-fields.ts';
import type { Pool } from '../../routing/table.ts';

/** The client's headers that a copy does not get, because they are hop-by-hop or could be forged. */
const DROPPED = fieldMask(...HOP_BY_HOP, FIELD.host, FIELD.trailer, ...FORWARDING);

/** The result returns null if the request has no target that can be copied. */
export function compileCopyTarget(path: string | null): TargetTemplate {
  return path === null ? ({ target }) => (target === '*' ? null : target) : compileTarget(path);
}

/** Returns the client's headers and the proxy's forwarding headers, with the edits of all filters applied to both. */
export function copyHeaders(request: FilterRequest, pool: Pool | undefined, viaName: string): EditableHeaders {
  const { authority, clientIp, scheme, requestId } = request;
  const headers = request.headers as EditableHeaders;
  // The lines that filters have added come last. Unlike the client's, they are trusted.
  const current = (request as RequestView).outgoingHeaders(pool);
  const given = current.slice(0, current.length - headers.edited([]).length);
  const listed = tokenList(headers.get('connection') ?? '')?.map(foldName) ?? [];
  const own: HeaderField[] = [
    ['X-Forwarded-For', clientIp],
    ['X-Forwarded-Proto', scheme],
    ['X-Real-IP', clientIp],
    ['X-Request-Id', requestId],
  ];
  if (authority !== '') own.push(['Host', authority], ['X-Forwarded-Host', authority]);
  const kept = given.filter(([name]) => !isInMask(idOfName(name), DROPPED) && !listed.includes(foldName(name)));
  // Via is added after the edits, because it ends the loop if the pool leads back to this listener.
  return new EditableHeaders([...headers.edited(toFields([...own, ...kept])), fieldOf('Via', `1.1 ${viaName}`)]);
}
