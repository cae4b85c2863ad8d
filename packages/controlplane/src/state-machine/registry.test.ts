/** The tables and commands that the features register. */
import { expect, it } from 'vitest';
import { STATE_FEATURES } from '../features/state.ts';
import { coreState } from './core.ts';
import { COMMANDS, emptyState, TABLE_NAMES } from './registry.ts';

const features = [coreState, ...STATE_FEATURES];

it('registers each command type and each table only once', () => {
  const commands = features.flatMap((feature) => Object.keys(feature.commands));
  const tables = features.flatMap((feature) => Object.keys(feature.tables()));
  expect(commands).toEqual(Object.keys(COMMANDS));
  expect(tables.toSorted()).toEqual(TABLE_NAMES.toSorted());
});

it('creates each table with the name under which it is registered', () => {
  const state = emptyState();
  expect(TABLE_NAMES.map((name) => state[name].name)).toEqual(TABLE_NAMES);
});
