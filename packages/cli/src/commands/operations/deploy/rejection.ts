/** Takes the servers with a worse release out of service, and describes the evidence and what to do next. */
import { showStep } from '../../../output/index.ts';
import { acceptAdvice } from '../../../releases/index.ts';
import { Rejection } from './context.ts';
import type { DrainContext } from './drain.ts';
import type { Objection } from './examiner.ts';
import { type Backend, canSpareAll, findAgain, removable, targetOf } from './servers.ts';
import type { PoolFinding } from './traffic-watch.ts';
import type { Turn } from './turn.ts';
import type { Objected } from './update.ts';

const EVIDENCE_MAX_COUNT = 8;

/** Why the release of a server is rejected, and whether the server leaves service. */
type Verdicts = Map<Turn, { readonly signal: string; readonly leaves: boolean }>;

/** Returns the error that ends the deployment. `deployed` are the servers that have returned with the same release. */
export async function rejectForProbes(
  context: DrainContext,
  deployed: readonly Turn[],
  [first, ...others]: readonly [Objected, ...Objected[]],
): Promise<Error> {
  const all = [first, ...others];
  const verdicts: Verdicts = new Map(all.map(({ turn }) => [turn, { signal: 'probes', leaves: true }]));
  const isTimeout = all.every(({ objection }) => objection.isTimeout);
  await context.inventory.read();
  const acceptable = all.flatMap(({ objection }) => objection.acceptable);
  // If the release has started on other servers, a server that does not come back is itself the likely cause. A wrong page
  // is the fault of the release, even if a short timeout has ended the wait.
  if (!isTimeout || acceptable.length > 0) addRestOfRelease(context, deployed, verdicts, 'probes');
  const targets = all.map(({ turn }) => targetOf(turn.server)).join(', ');
  const { test } = first.objection;
  const [serves, fails] = others.length === 0 ? ['serves', 'fails'] : ['serve', 'fail'];
  const predicate = test === undefined ? `${serves} worse than the previous release` : `${fails} ${test}`;
  const headline = isTimeout ? `timed out: ${targets} did not return to service` : `${targets} ${predicate}`;
  const evidence = all.flatMap(({ objection }) => objection.evidence);
  return reject(context, verdicts, headline, { evidence, acceptable });
}

/** Returns the error that ends the deployment. */
export async function rejectForTraffic(
  context: DrainContext,
  deployed: readonly Turn[],
  findings: readonly PoolFinding[],
): Promise<Error> {
  const { inventory, options } = context;
  await inventory.read();
  const verdicts: Verdicts = new Map();
  for (const [pool, own] of Map.groupBy(findings, (finding) => finding.pool)) {
    const backends = inventory.of(pool);
    const ids = new Set(own.flatMap((finding) => finding.backends));
    const worse = [...ids].flatMap((id) => backends.find((backend) => backend.id === id) ?? []);
    const isOutage = own.some((finding) => finding.isOutage);
    const leaving = removable(worse, backends, { minInService: options.minInService, isOutage });
    for (const backend of worse) {
      const turn = deployed.find(({ present }) => present.some((each) => targetOf(each.backend) === targetOf(backend)));
      const signal = own.find((finding) => finding.backends.includes(backend.id))?.accept ?? '';
      if (turn !== undefined && verdicts.get(turn)?.leaves !== true)
        verdicts.set(turn, { signal, leaves: leaving.includes(backend) });
    }
  }
  addRestOfRelease(context, deployed, verdicts, findings[0]?.accept ?? '');
  // Nobody intends errors, so accepting them is no advice.
  const acceptable = findings.flatMap(({ accept, page }) =>
    accept === 'check' || accept === 'errors' ? [] : (page ?? accept),
  );
  const objection = { evidence: findings.map(({ text }) => text), acceptable, reason: findings[0]?.reason };
  return reject(context, verdicts, 'the new release serves worse than the previous one', objection);
}

/** Adds the other servers that have the release. They all leave if each of their pools can serve without them. */
function addRestOfRelease(context: DrainContext, deployed: readonly Turn[], verdicts: Verdicts, signal: string): void {
  const { inventory, watch, options } = context;
  const turns = new Set([...verdicts.keys(), ...deployed]);
  const backends = [...turns].flatMap(({ present }): Backend[] =>
    present.flatMap(({ backend }) => findAgain(backend, inventory.backends) ?? []),
  );
  const canSpare = [...Map.groupBy(backends, ({ pool }) => pool)].every(
    ([pool, own]) => !watch.hasOldFailed(pool) && canSpareAll(own, inventory.of(pool), options.minInService),
  );
  for (const turn of turns) {
    const verdict = verdicts.get(turn) ?? { signal, leaves: false };
    verdicts.set(turn, { ...verdict, leaves: verdict.leaves || canSpare });
  }
}

async function reject(
  { format, pool }: DrainContext,
  verdicts: Verdicts,
  headline: string,
  {
    evidence,
    acceptable,
    reason = evidence[0],
  }: Omit<Objection, 'isTimeout'> & { readonly reason?: string | undefined },
): Promise<Error> {
  for (const [turn, { signal, leaves }] of verdicts) await turn.reject(signal, leaves);
  const turns = [...verdicts.keys()];
  if (format !== 'table')
    for (const { server, held } of turns)
      showStep(format, '', { pool, backend: server.id, step: 'rejected', evidence, held });
  const { listed = [], gone = [] } = Object.groupBy(turns, ({ present }) => (present.length > 0 ? 'listed' : 'gone'));
  const out = listed.flatMap(({ held }) => held);
  const staying = listed.flatMap(({ server, held }) => (held.length === 0 ? targetOf(server) : []));
  const [stays, it] = staying.length === 1 ? ['stays', 'it'] : ['stay', 'them'];
  const lines = [
    `${headline}:`,
    ...evidence.slice(0, EVIDENCE_MAX_COUNT).map((text) => `  ${text}`),
    ...(out.length === 0 ? [] : [`In maintenance: ${out.join(', ')}.`]),
    ...(staying.length === 0
      ? []
      : [`${staying.join(', ')} ${stays} enabled with this release, because the pool cannot spare ${it}.`]),
    ...gone.map(
      ({ server, held }) =>
        `${targetOf(server)} is no longer listed${held.includes(targetOf(server)) ? ', and stays in maintenance if it returns' : ''}.`,
    ),
    'Repeat the deployment with a fix or the previous release.',
    ...acceptAdvice(acceptable),
  ];
  return new Rejection(lines.join('\n'), reason ?? headline);
}
