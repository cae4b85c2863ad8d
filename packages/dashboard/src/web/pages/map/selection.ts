/** Translates between the selected box and the parameters in the URL, which other pages also use to link to the map. */
import { backendKey } from '../../cluster/health.ts';
import type { Box } from './boxes.ts';
import { listenerId, poolId, routeId } from './graph.ts';

/** Older entries are dropped, which limits the number of boxes. */
const OPENED_MAX_COUNT = 8;

export const NO_SELECTION = { listener: '', route: '', pool: '', backend: '', part: '' };

type Selection = typeof NO_SELECTION;

/** Returns the ID of the selected part or group, or ''. */
export function selectedId(parameter: (name: keyof Selection) => string): string {
  const [listener, route, pool, backend] = [
    parameter('listener'),
    parameter('route'),
    parameter('pool'),
    parameter('backend'),
  ];
  if (backend !== '') return `backend:${backend}`;
  if (pool !== '') return poolId(pool);
  if (listener !== '') return route === '' ? listenerId(listener) : routeId(listener, route);
  return parameter('part');
}

function selectionOf({ id, type, parts }: Box): Selection {
  const subject = type === 'part' ? parts[0]?.subject : undefined;
  switch (subject?.kind) {
    case 'listener':
      return { ...NO_SELECTION, listener: subject.listener.name };
    case 'route':
      return { ...NO_SELECTION, listener: subject.listener.name, route: subject.route.key };
    case 'pool':
      return { ...NO_SELECTION, pool: subject.pool.name };
    case 'backend':
      return { ...NO_SELECTION, backend: backendKey(subject.pool.name, subject.backend.id) };
    case 'address':
    case undefined:
      return { ...NO_SELECTION, part: id };
  }
}

export const parseOpened = (text: string): string[] => text.split('\n').filter(Boolean).slice(-OPENED_MAX_COUNT);

/** Returns the changes to the URL parameters after a click on a box. */
export function afterClick(box: Box, selected: string, opened: readonly string[]): Record<string, string> {
  const open = (ids: readonly string[]) => ({ open: ids.slice(-OPENED_MAX_COUNT).join('\n') });
  if (box.opens === null) return box.parts[0]?.id === selected ? NO_SELECTION : selectionOf(box);
  if (box.isOpen) return { ...NO_SELECTION, ...open(opened.filter((id) => id !== box.opens)) };
  // If there are too many entries, those that the box does not depend on are dropped first.
  const { needed = [], others = [] } = Object.groupBy(opened, (id) =>
    box.id.includes(id) || id === box.opens ? 'needed' : 'others',
  );
  // The details of a list that cannot grow any further point to the search and the tables.
  if (needed.length >= OPENED_MAX_COUNT) return selectionOf(box);
  return { ...(box.type === 'group' && selectionOf(box)), ...open([...others, ...needed, box.opens]) };
}
