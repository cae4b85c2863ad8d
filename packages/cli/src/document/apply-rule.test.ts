/** Tests the rule of `apply` for whole-cluster files: each row of its table, and random histories of a pipeline. */
import fc from 'fast-check';
import { expect, it } from 'vitest';
import type { Config } from '@flotilla/shared';
import { freshSeed, rounds } from '@flotilla/shared/testing';
import { decide, type Doubt, type Situation } from './apply-rule.ts';
import { type Ancestry, type FileFacts, lineageOf, relationOf, shallowAncestry, type Version } from './lineage.ts';
import { normalize } from './normalize.ts';
import { possibleBases } from './possible-bases.ts';

/** Maps the name of each site to a value that its author can edit. */
type Sites = Readonly<Record<string, number>>;

const TEMPLATE = normalize({
  listeners: [{ name: 'web', port: 80, protocol: 'http', routes: [{ pool: 'a' }] }],
  pools: [{ name: 'a', backends: [] }],
})!;
const [WEB, POOL] = [TEMPLATE.listeners[0]!, TEMPLATE.pools[0]!];
const routeFor = (host: string | null, pool: string) => ({
  ...WEB.routes[0]!,
  match: { ...WEB.routes[0]!.match, host },
  pool,
});
const configOf = (sites: Sites): Config => ({
  ...TEMPLATE,
  listeners: [{ ...WEB, routes: Object.keys(sites).map((name) => routeFor(`${name}.test`, name)) }],
  pools: Object.entries(sites).map(([name, slowStartMs]) => ({ ...POOL, name, slowStartMs })),
});
const sitesOf = ({ pools }: Config): Sites => Object.fromEntries(pools.map((pool) => [pool.name, pool.slowStartMs]));

interface Row extends Partial<Pick<Situation, 'option' | 'asks'>> {
  /** The base, the cluster and the file. */
  readonly sites?: readonly [Sites | null, Sites, Sites];
  readonly other?: readonly [Doubt, Sites | null];
  readonly isCommitted?: boolean;
  readonly wasApplied?: boolean;
}

const [A, A2, A3, AB, A2B] = [{ a: 1 }, { a: 2 }, { a: 3 }, { a: 1, b: 1 }, { a: 2, b: 1 }];

const BACKUP = { isCommitted: false, wasApplied: false };

it.each<[string, Row, string, Sites?]>([
  ['--overwrite', { option: 'overwrite', sites: [null, AB, A2] }, 'replace'],
  ['a file without a revision', {}, 'replace'],
  ['--merge without a revision', { option: 'merge' }, 'refuse no-base'],
  ['a file that equals the cluster', { sites: [null, AB, AB] }, 'replace'],
  ['an unedited backup', { sites: [A, AB, A], ...BACKUP }, 'restore'],
  ['an unedited backup with --merge', { option: 'merge', sites: [A, AB, A], ...BACKUP }, 'merge', AB],
  ['an edited backup', { sites: [A, AB, A2], ...BACKUP }, 'merge changed', A2B],
  ['an unedited file in Git', { sites: [A, AB, A], wasApplied: false }, 'merge changed', AB],
  ['a file outside Git that is applied again', { sites: [A, AB, A], isCommitted: false }, 'merge changed', AB],
  ['such a file after a rollback', { sites: [A2, A, A2], other: ['rollback', A], isCommitted: false }, 'restore'],
  ['a commit that is repeated after a rollback', { sites: [A2, A, A2], other: ['rollback', A] }, 'refuse rollback'],
  ['a lost base', { option: 'merge', sites: [null, AB, A2] }, 'refuse lost'],
  ['a lost alternative', { option: 'merge', sites: [A, AB, A2], other: ['lineage', null] }, 'refuse lost'],
  ['bases that disagree', { option: 'merge', asks: true, sites: [A, A2, A], other: ['lineage', A2] }, 'refuse lineage'],
  ['bases that agree', { option: 'merge', sites: [A, A2B, A2], other: ['lineage', A2] }, 'merge', A2B],
  ['a conflict with only one base', { sites: [A, A2, A3], other: ['lineage', A2] }, 'refuse lineage'],
  ['a corrected value after a rollback', { sites: [A2, A, A3], other: ['rollback', A] }, 'replace'],
  [
    'a removal that was rolled back',
    { option: 'merge', sites: [A2, AB, A], other: ['rollback', AB] },
    'refuse rollback',
  ],
  ['no changes of others', { sites: [A, A, A2] }, 'replace'],
  ['a conflict with --merge', { option: 'merge', sites: [A, A2B, A3] }, 'merge conflict', { a: 3, b: 1 }],
  ['a conflict at the prompt', { asks: true, sites: [A, A2B, A3] }, 'merge', { a: 3, b: 1 }],
  ['changes of others', { sites: [A, AB, A2] }, 'merge changed', A2B],
  ['changes of others with --merge', { option: 'merge', sites: [A, AB, A2] }, 'merge', A2B],
  ['changes of others at the prompt', { asks: true, sites: [A, AB, A2] }, 'merge', A2B],
])('decides on %s', (_title, { option = null, asks = false, sites, other, ...facts }, expected, merged) => {
  const alternatives = other ? [{ doubt: other[0], base: other[1] && configOf(other[1]) }] : [];
  const versions = sites && {
    base: sites[0] && configOf(sites[0]),
    live: configOf(sites[1]),
    file: configOf(sites[2]),
    alternatives,
    isCommitted: true,
    wasApplied: true,
    ...facts,
  };
  const decision = decide({ option, asks, versions: versions ?? null });
  expect([decision.action, 'refusal' in decision ? decision.refusal : null].join(' ').trim()).toBe(expected);
  expect(decision.action === 'merge' ? sitesOf(decision.merged.value) : undefined).toEqual(merged);
});

it('reports a conflict if a new route of others would hide a new route of the file', () => {
  const live = { ...configOf(A), listeners: [{ ...WEB, routes: [routeFor('a.test', 'a'), routeFor(null, 'a')] }] };
  const versions = {
    base: configOf(A),
    live,
    file: configOf(AB),
    alternatives: [],
    isCommitted: true,
    wasApplied: true,
  };
  expect(decide({ option: 'merge', asks: false, versions })).toMatchObject({
    refusal: 'conflict',
    merged: { conflicts: ['listeners.web.routes[2]'] },
  });
});

const originOf = (revision: number) => ({ revision, at: revision });
const inGit = (ancestry: Ancestry) => ({
  git: { ancestry: () => ancestry, mayHaveHad: (path: string) => path !== 'taken' },
});

it.each<[string, Partial<Version['file']>, Partial<FileFacts>, string]>([
  ['the same local path', { path: 'here' }, {}, 'own unknown'],
  ['another local path', { path: 'there' }, {}, 'copy other'],
  ['a local path, for a file in Git', { path: 'there' }, inGit('yes'), 'other other'],
  ['a pipe', {}, {}, 'copy other'],
  ['a pipe, for a pipe', {}, { localPath: null }, 'unknown other'],
  ['a commit, for a pipe', { commit: 'c' }, { localPath: null }, 'unknown other'],
  ['an ancestor', { commit: 'c', path: 'renamed' }, inGit('yes'), 'own own'],
  ['another file of an ancestor', { commit: 'c', path: 'taken' }, inGit('yes'), 'other other'],
  ['another branch or repository', { commit: 'c' }, inGit('no'), 'copy other'],
  ['a commit that a shallow clone lacks', { commit: 'c' }, inGit('unknown'), 'unknown unknown'],
  ['a commit, with --commit', { commit: 'c' }, inGit('declared'), 'own unknown'],
])('relates an input from %s, with the same comment and with another', (_title, file, facts, expected) => {
  const relations = [1, 2].map((revision) =>
    relationOf(
      { file: { ...file, saved: originOf(revision) }, result: originOf(3), isEqual: true },
      { saved: originOf(1), commit: null, localPath: 'here', git: null, ...facts },
    ),
  );
  expect(relations.join(' ')).toBe(expected);
});

it.each<[string, Version['file']['branch'], number, Ancestry]>([
  ['an older commit of the branch', { id: 'main', committedAt: 4 }, 9, 'yes'],
  ['a commit of the same second', { id: 'main', committedAt: 5 }, 9, 'unknown'],
  ['a newer commit of the branch', { id: 'main', committedAt: 6 }, 9, 'unknown'],
  ['an older commit of another branch', { id: 'other', committedAt: 4 }, 4, 'unknown'],
  ['a commit without a branch that was applied earlier', undefined, 4, 'declared'],
  ['a commit without a branch that was applied later', undefined, 6, 'unknown'],
])('relates %s to a shallow clone that lacks it', (_title, branch, appliedAt, expected) => {
  const file = { saved: originOf(1), commit: 'applied', ...(branch && { branch }) };
  const versions = [{ file, result: originOf(appliedAt), isEqual: true }];
  expect(shallowAncestry(['head'], { id: 'main', committedAt: 5 }, versions)('applied')).toBe(expected);
});

interface Commit {
  readonly id: string;
  readonly parent?: Commit;
  readonly path: string;
  readonly saved: number;
  readonly sites: Sites;
}

type Clone = 'full' | 'shallow' | 'piped';

/** Holds the history and the inputs, as a cluster does. */
class Model {
  readonly revisions = [{ action: 'config.replace', sites: { base: 1, spare: 1 } as Sites }];
  readonly #inputs: (Version & { readonly sites: Sites })[] = [];

  get live(): Sites {
    return this.revisions.at(-1)!.sites;
  }

  write(sites: Sites, action = 'config.replace'): void {
    if (JSON.stringify(sites) !== JSON.stringify(this.live)) this.revisions.push({ action, sites });
  }

  /** Runs `apply --yes --merge`. Returns the reason of a refusal, or null. */
  async apply(head: Commit, clone: Clone): Promise<string | null> {
    const ids: string[] = [];
    for (let commit: Commit | undefined = head; commit; commit = commit.parent) ids.push(commit.id);
    const visible = clone === 'full' ? ids : ids.slice(0, 2);
    const isDeepEnough = clone === 'full' || this.#inputs.some(({ file }) => visible.includes(file.commit!));
    const ancestry = (id: string): Ancestry =>
      clone === 'piped' ? 'declared' : visible.includes(id) ? 'yes' : isDeepEnough ? 'no' : 'unknown';
    const facts = {
      saved: originOf(head.saved),
      commit: head.id,
      localPath: null,
      git: { ancestry, mayHaveHad: () => true },
    };
    const archive = {
      history: this.revisions
        .map(({ action }, at) => ({ ...originOf(at + 1), previousRevision: at, action }))
        .reverse(),
      configAt: (revision: number) => Promise.resolve(configOf(this.revisions[revision - 1]!.sites)),
      contentOf: (version: Version) =>
        Promise.resolve(configOf(this.#inputs.find((input) => input === version)!.sites)),
    };
    const file = configOf(head.sites);
    const lineage = lineageOf(this.#inputs, facts);
    const bases = await possibleBases(archive, file, { ...facts, ...lineage });
    const decision = decide({ option: 'merge', asks: false, versions: { ...bases, file, live: configOf(this.live) } });
    if ('refusal' in decision && decision.refusal !== null) return decision.refusal;
    const isEqual = decision.action !== 'merge';
    const count = this.revisions.length;
    this.write(isEqual ? head.sites : sitesOf(decision.merged.value));
    if (count === this.revisions.length && lineage.isOutdated) return null;
    const input = { saved: facts.saved, commit: head.id, ...(clone !== 'piped' && { path: head.path }) };
    this.#inputs.unshift({ file: input, result: originOf(this.revisions.length), isEqual, sites: head.sites });
    return null;
  }
}

const STEPS = [
  'add',
  'edit',
  'remove',
  'revert',
  'rename',
  'save',
  'colleague',
  'deletion',
  'rollback',
  'old',
  'repository',
] as const;
const without = (sites: Sites, name?: string): Sites =>
  Object.fromEntries(Object.entries(sites).filter(([other]) => other !== name));
const changedIn = (a: Sites, b: Sites): string[] => Object.keys({ ...a, ...b }).filter((name) => a[name] !== b[name]);
const isColleagues = (name: string): boolean => name.startsWith('their');

it('succeeds only if every edit of the file is in effect, and nothing else has changed', async () => {
  const seen = new Set<string>();
  const step = fc.record({
    kind: fc.constantFrom(...STEPS),
    choice: fc.nat(9),
    isSkipped: fc.constantFrom(false, false, true),
  });
  const clones = fc.constantFrom<Clone>('full', 'shallow', 'piped');
  const property = fc.asyncProperty(clones, fc.array(step, { minLength: 3, maxLength: 12 }), async (clone, steps) => {
    const model = new Model();
    let head: Commit = { id: 'c', path: 'cluster.yaml', saved: 1, sites: model.live };
    /** What the author has edited the file from, and the sites at which a rollback has undone the author's edits. */
    let [edited, rolledBack] = [head.sites, [] as string[]];
    let appliedAt: number | undefined;
    const applied: Commit[] = [];
    let count = 1;
    const commit = (change: Partial<Commit>) => (head = { ...head, ...change, id: `c${++count}`, parent: head });
    const push = async (kind: string): Promise<string | null> => {
      const [before, revision] = [model.live, model.revisions.length];
      const refusal = await model.apply(head, clone);
      seen.add(`${kind} ${refusal ?? 'applied'}`);
      if (refusal !== null) return refusal;
      const edits = [...changedIn(edited, head.sites), ...rolledBack].filter((name) => !isColleagues(name));
      for (const name of edits) expect(model.live[name], name).toBe(head.sites[name]);
      const others = changedIn(before, model.live).filter((name) => !edits.includes(name));
      expect(others.filter((name) => !isColleagues(name) || name in before)).toEqual([]);
      [edited, rolledBack, appliedAt] = [head.sites, [], model.revisions.length > revision ? revision : undefined];
      applied.push(head);
      return null;
    };
    const save = async (): Promise<void> => {
      [edited, rolledBack] = [model.live, []];
      commit({ saved: model.revisions.length, sites: model.live });
      expect(await push('save'), 'saving the file again is always a remedy').toBeNull();
    };
    const runOldPipeline = async (old?: Commit): Promise<void> => {
      const before = model.live;
      if (old !== undefined) seen.add(`old ${(await model.apply(old, clone)) ?? 'applied'}`);
      expect(model.live).toEqual(before);
    };
    const pushFromOtherRepository = async (): Promise<void> => {
      // With `--commit`, the user claims that there is only one repository.
      if (clone === 'piped') return;
      const [before, site] = [model.live, `their${++count}`];
      const other = { id: site, path: head.path, saved: 1, sites: { ...model.revisions[0]!.sites, [site]: 1 } };
      seen.add(`repository ${(await model.apply(other, clone)) ?? 'applied'}`);
      expect(changedIn(before, model.live).filter((name) => name !== site)).toEqual([]);
    };
    for (const { kind, choice, isSkipped } of steps) {
      const pick = <T>(items: readonly T[]): T | undefined => items[choice % items.length];
      const own = pick(Object.keys(head.sites).filter((name) => !isColleagues(name)));
      if (kind === 'save') await save();
      else if (kind === 'colleague') model.write({ ...model.live, [`their${++count}`]: 1 });
      else if (kind === 'deletion') model.write(without(model.live, own));
      else if (kind === 'rollback') {
        if (appliedAt !== model.revisions.length - 1) continue;
        const { sites } = model.revisions[appliedAt - 1]!;
        rolledBack = changedIn(sites, model.live);
        model.write(sites, 'config.rollback');
      } else if (kind === 'old') await runOldPipeline(pick(applied.filter((item) => item !== applied.at(-1))));
      else if (kind === 'repository') await pushFromOtherRepository();
      else {
        if (kind === 'add') commit({ sites: { ...head.sites, [`site${count}`]: 1 } });
        if (kind === 'edit') commit({ sites: { ...head.sites, [own ?? 'base']: count + 1 } });
        if (kind === 'remove') commit({ sites: without(head.sites, own) });
        if (kind === 'revert') commit(head.parent ?? {});
        if (kind === 'rename') commit({ path: `${count}.yaml` });
        if (!isSkipped && (await push(kind)) !== null) await save();
      }
    }
  });
  await fc.assert(property, { seed: freshSeed(), numRuns: rounds(2_500, 20_000) });
  const refusals = ['revert saved-again', 'add rollback', 'edit conflict', 'old lineage', 'repository lineage'];
  const successes = ['add', 'edit', 'remove', 'revert', 'rename', 'repository'].map((kind) => `${kind} applied`);
  expect([...seen]).toEqual(expect.arrayContaining([...refusals, ...successes]));
}, 600_000);
