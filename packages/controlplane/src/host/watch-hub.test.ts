/** Watching: resume without a gap or a repetition, refuse what is forgotten. */
import type { WatchChange } from '@flotilla/shared';
import { describe, expect, it } from 'vitest';
import { watchBufferCount, watchClientsMax } from '../limits.ts';
import { WatchHub } from './watch-hub.ts';

const change = (name: string): WatchChange => ({ type: 'steering', data: { name, address: '', holder: null } });

interface Seen {
  readonly names: string[];
  readonly ids: string[];
}

/** Grows with what comes. */
function collected(hub: WatchHub, lastId: string | null): Seen {
  const seen: Seen = { names: [], ids: [] };
  hub.subscribe(lastId, ({ id, data }) => {
    seen.ids.push(id);
    seen.names.push((data as { name: string }).name);
  });
  return seen;
}

/** Hubs of nodes that apply the same log, each in batches of its own. */
function hub(): WatchHub {
  const made = new WatchHub();
  made.reset(10);
  return made;
}

describe('watch hub', () => {
  it('resumes after a revision and goes on', () => {
    const one = hub();
    for (const index of [11, 12, 13]) one.applied(index, [change(`${index}`)]);
    const resumed = collected(one, '11');
    const fresh = collected(one, null);
    one.applied(14, [change('14')]);
    expect(resumed).toEqual({ names: ['12', '13', '14'], ids: ['12', '13', '14'] });
    expect(fresh.names).toEqual(['14']);
  });

  it('resumes after every single event, with nothing lost or repeated', () => {
    const one = hub();
    const all = collected(one, null);
    one.applied(11, [change('a'), change('b'), change('c')]);
    one.noticed(change('d'), 11);
    one.noticed(change('e'), 13);
    one.applied(12, []);
    one.applied(14, [change('f'), change('g')]);
    expect(all.names).toEqual(['a', 'b', 'c', 'd', 'e', 'f', 'g']);
    expect(new Set(all.ids).size).toBe(all.ids.length);
    for (const [at, id] of all.ids.entries()) expect(collected(one, id).names).toEqual(all.names.slice(at + 1));
  });

  it('has an id before the first event, and after what brought none', () => {
    const one = hub();
    const before = one.idAfter(null);
    one.applied(11, [change('a')]);
    one.applied(15, []);
    const idle = one.idAfter(null);
    one.applied(16, [change('b')]);
    expect([before, idle]).toEqual(['10', '15']);
    expect(collected(one, before).names).toEqual(['a', 'b']);
    expect(collected(one, idle).names).toEqual(['b']);
  });

  it('loses nothing on another node, and repeats at most what one index brought', () => {
    const [one, other] = [hub(), hub()];
    const seen = collected(one, null);
    one.applied(12, [change('a'), change('b'), change('c')]);
    other.applied(11, [change('a')]);
    other.applied(12, [change('b'), change('c')]);
    expect(collected(other, seen.ids[1] ?? '').names).toEqual(['a', 'b', 'c']);
    expect(collected(other, seen.ids[2] ?? '').names).toEqual([]);
  });

  it('waits for a node that is behind, without going back', () => {
    const other = hub();
    const resumed = collected(other, '12');
    expect(other.idAfter('12')).toBe('12');
    for (const index of [11, 12, 13]) other.applied(index, [change(`${index}`)]);
    expect(resumed.names).toEqual(['13']);
    expect(other.idAfter('12')).toBe('13');
  });

  it('says GONE for what it does not remember: before the start, or pushed out', () => {
    const one = hub();
    expect(() => collected(one, '9')).toThrow(/no longer stored/);
    expect(collected(one, '10').names).toEqual([]);
    for (let index = 11; index <= 11 + watchBufferCount * 2; index += 1) one.applied(index, [change(`${index}`)]);
    expect(() => collected(one, '10')).toThrow(/no longer stored/);
    expect(collected(one, `${10 + watchBufferCount * 2}`).names).toEqual([`${11 + watchBufferCount * 2}`]);
  });

  it('ends a watch that has a gap: a snapshot took the place of what happened', () => {
    const one = hub();
    const seen: string[] = [];
    let gaps = 0;
    one.subscribe(
      null,
      ({ id }) => seen.push(id),
      () => (gaps += 1),
    );
    one.applied(11, [change('a')]);
    one.reset(50);
    one.applied(51, [change('b')]);
    expect([seen, gaps]).toEqual([['11'], 1]);
    expect(() => collected(one, '11')).toThrow(/no longer stored/);
  });

  it('has room for so many watchers and gives it back', () => {
    const one = hub();
    const stops = Array.from({ length: watchClientsMax }, () => one.subscribe(null, () => undefined));
    expect(() => one.subscribe(null, () => undefined)).toThrow(/too many/);
    stops[0]?.();
    one.subscribe(null, () => undefined);
  });
});
