/** Checks that the generated year keeps up with the product, and that a seed decides its story. */
import { expect, test } from 'vitest';
import { ConfigSchema } from '@flotilla/shared/schema';
import { appFile, type Spec } from '../year/app-file.ts';
import { UNUSED_COMMANDS, UNUSED_FILTERS, USED_COMMANDS } from '../year/coverage.ts';
import type { Violation } from '../year/rules.ts';
import { shrink } from '../year/shrink.ts';
import { ADMIN_STEPS, APP_STEPS, NODE_STEPS, SIMPLEST, type Story, writeStory } from '../year/story.ts';
import { filesBelow, read } from './workspace.ts';

const STORIES = Array.from({ length: 50 }, (_, seed) => writeStory(seed));

test('the year uses each command, or coverage.ts says why it does not', () => {
  const all = Array.from(read('docs/reference/cli.md').matchAll(/^#+ flotilla (.+)$/gm), ([, name]) => name!);
  expect([...USED_COMMANDS, ...Object.values(UNUSED_COMMANDS).flat()].toSorted()).toEqual(all.toSorted());
  const steps = filesBelow('test/year').filter((path) => !path.endsWith('coverage.ts'));
  const source = steps.map(read).join('\n');
  expect(USED_COMMANDS.filter((name) => !new RegExp(`[([,]\\s*'${name}'[,)]`).test(source))).toEqual([]);
});

test('the year uses each filter, or coverage.ts says why it does not', () => {
  const typesIn = (value: unknown, pattern: RegExp) =>
    new Set(Array.from(JSON.stringify(value).matchAll(pattern), ([, type]) => type!));
  const all = typesIn(ConfigSchema.properties.listeners.items.properties.filters, /"type":\{[^{}]*"const":"([\w-]+)"/g);
  const around = { name: 'a', loginServer: '', nextServers: [], stagingDirectory: '', isPlain: false, isPublic: false };
  const files = STORIES.flatMap(({ apps }) => apps).map((features) => {
    const spec: Spec = { ...features, label: '', ca: 'default', backends: [] };
    return (appFile(spec, around) as { filters: unknown }).filters;
  });
  expect([...typesIn(files, /"type":"([\w-]+)"/g), ...Object.keys(UNUSED_FILTERS)].toSorted()).toEqual(
    [...all].toSorted(),
  );
});

test('a seed always gives the same story, and 50 seeds have every step', () => {
  expect(writeStory(7)).toEqual(STORIES[7]);
  const acts = STORIES.flatMap((story) => story.acts);
  const drawn = [
    acts.flatMap(({ steps }) => steps.flat()),
    acts.flatMap(({ nodes }) => nodes),
    acts.flatMap(({ admin }) => admin ?? []),
  ];
  expect(drawn.map((steps) => new Set(steps.map(({ name }) => name)))).toEqual(
    [APP_STEPS, NODE_STEPS, ADMIN_STEPS].map((kinds) => new Set(Object.keys(kinds))),
  );
});

test('a violation shrinks to the feature and the step that cause it', async () => {
  const violationsIn = ({ apps, acts }: Story): Violation[] =>
    apps.flatMap((features, position) => {
      const steps = acts.flatMap((act) => act.steps[position]!);
      const step = steps.find(({ name }) => name === 'deploy');
      if (step === undefined || features.affinity === 'none') return [];
      const app = { position, features, spec: { ...features, label: '', ca: 'default', backends: [] }, steps } as const;
      return [{ rule: 'served', text: '', step, act: acts.length - 1, app, log: [] }];
    });
  const story = STORIES.find((each) => violationsIn(each).length > 0)!;
  const shortest = await shrink(story, violationsIn(story)[0]!, (smaller) => Promise.resolve(violationsIn(smaller)));
  expect(shortest?.app?.features).toEqual({ ...SIMPLEST, affinity: 'cookie' });
  expect(new Set(shortest?.app?.steps.map(({ name }) => name))).toEqual(new Set(['create', 'deploy']));
});
