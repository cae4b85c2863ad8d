/**
 * Plays the same generated scenarios through HAProxy, nginx and Flotilla. Flotilla must deliver whatever one of the
 * others delivers, except for the differences in `intended.ts`.
 */
import { missingIoReason } from '@flotilla/dataplane/testing';
import { PROXY_IO } from '@flotilla/shared';
import { rounds, TEST_SEED } from '@flotilla/shared/testing';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { SeededRandom } from '../../harness/random.ts';
import { hasRelease, releasedCode, RELEASES } from '../../harness/released-code.ts';
import { has, Scratch } from '../../interop/tools.ts';
import { releasedHpack } from '../hpack.ts';
import { mayLack } from './intended.ts';
import { VERSIONS } from './peer.ts';
import { Player } from './player.ts';
import { startFlotilla, startHaproxy, startNginx } from './proxies.ts';
import { comparedEvents, type Event, generateRound, isEvent, KINDS, LARGE_BYTES, type Scenario } from './scenarios.ts';

const { commit } = RELEASES['0.4.0'];
const ROUNDS_COUNT = Number(process.env['FLOTILLA_TEST_ROUNDS'] ?? rounds(3, 60));
/** A run continues for at most this many rounds until it has all of `COVERAGE`, so that any seed passes. */
const EXTRA_ROUNDS_COUNT = 20;
const CONCURRENT_COUNT = 48;
/** If a busy machine makes a competitor miss this timeout, the test only demands less of Flotilla. */
const COMPETITOR_TIMEOUTS = { firstMs: 250, laterMs: 250 };
const FLOTILLA_TIMEOUTS = { firstMs: 20_000, laterMs: 0 };

interface Reference {
  readonly scenario: Scenario;
  readonly haproxy: readonly Event[];
  readonly nginx: readonly Event[];
}

const isComplete = ({ steps }: Scenario, events: readonly Event[]) =>
  steps.filter(isEvent).every((event) => events.includes(event));

const COVERAGE = [
  ...KINDS,
  ...VERSIONS.flatMap((client) => VERSIONS.map((backend) => `both: ${client} to ${backend}`)),
  ...['none', 'length', 'stream', 'close'].map((framing) => `both: framing ${framing}`),
  'both: early response',
  'client gets trailers',
  'backend gets trailers',
  `request of ${LARGE_BYTES}`,
  `response of ${LARGE_BYTES}`,
];

/** Names the cases that one or both competitors have delivered completely. */
function coverageOf({ scenario, haproxy, nginx }: Reference): string[] {
  const { kind, client, backend, request, response } = scenario;
  const complete = [haproxy, nginx].filter((events) => isComplete(scenario, events));
  if (complete.length === 0) return [];
  const ofBoth = complete.length === 2 ? [kind, `${client} to ${backend}`, `framing ${response.framing}`] : [];
  const sizes = [`request of ${request.bytes}`, `response of ${response.bytes}`];
  return [kind, ...sizes, ...complete.flat(), ...ofBoth.map((name) => `both: ${name}`)];
}

async function forEachConcurrently<Item>(items: Item[], run: (item: Item, at: number) => Promise<void>): Promise<void> {
  const entries = items.entries();
  const work = async () => {
    for (const [at, item] of entries) await run(item, at);
  };
  await Promise.all(Array.from({ length: CONCURRENT_COUNT }, work));
}

describe.skipIf(!has('haproxy') || !has('nginx') || !hasRelease(commit))('the proxy compared with competitors', () => {
  const references: Reference[] = [];
  let scratch: Scratch;
  let player: Player;
  let backends: number[];
  let uncovered = COVERAGE;

  beforeAll(async () => {
    scratch = new Scratch();
    player = new Player(await releasedHpack(await releasedCode(commit)));
    backends = await Promise.all(VERSIONS.map((version) => player.startBackend(version)));
    await using haproxy = await startHaproxy(backends, scratch);
    await using nginx = await startNginx(backends, scratch);
    const random = new SeededRandom().fork();
    for (let extra = 0; uncovered.length > 0 && extra <= EXTRA_ROUNDS_COUNT; extra++) {
      const scenarios = Array.from({ length: extra === 0 ? ROUNDS_COUNT : 1 }, () => generateRound(random))
        .flat()
        .filter((scenario) => !mayLack(scenario, 'everything'));
      const first = references.length;
      await forEachConcurrently(scenarios, async (scenario, at) => {
        const [one, other] = await Promise.all(
          [haproxy, nginx].map((proxy) => player.play(scenario, proxy.port(scenario), COMPETITOR_TIMEOUTS)),
        );
        references[first + at] = { scenario, haproxy: one!.events, nginx: other!.events };
      });
      const covered = new Set(references.flatMap(coverageOf));
      uncovered = uncovered.filter((name) => !covered.has(name));
    }
  });

  afterAll(() => {
    player?.stop();
    scratch?.remove();
  });

  it('generates scenarios of every kind that HAProxy or nginx delivers', () => {
    expect(uncovered).toEqual([]);
  });

  it.for(PROXY_IO)('delivers with %s whatever HAProxy or nginx delivers', async (io, context) => {
    context.skip(missingIoReason(io) !== '', missingIoReason(io));
    await using proxy = await startFlotilla(backends, io);
    const failures: string[] = [];
    await forEachConcurrently(references, async ({ scenario, haproxy, nginx }) => {
      const steps = scenario.steps.filter((step) => !isEvent(step) || !mayLack(scenario, step));
      const flotilla = await player.play({ ...scenario, steps }, proxy.port(scenario), FLOTILLA_TIMEOUTS);
      const lost = comparedEvents(scenario).filter(
        (event) =>
          [...haproxy, ...nginx].includes(event) && !flotilla.events.includes(event) && !mayLack(scenario, event),
      );
      // A client that gives up its upload may get an error response of the proxy.
      const tolerated = scenario.kind === 'client leaves upload' ? 'client gets damage' : '';
      const isDamaged = flotilla.events.some((event) => event.endsWith('damage') && event !== tolerated);
      if (lost.length > 0 || isDamaged || flotilla.stalledAt !== undefined)
        failures.push(JSON.stringify({ lost, ...scenario, flotilla, haproxy, nginx }));
    });
    expect(failures.slice(0, 5), `${failures.length} differences with seed ${TEST_SEED}`).toEqual([]);
  });
});
