/** Decides from the reports of the members whether a rotation may enter its next phase, and what the operator must do. */
import { type ApiResponse, CREDENTIAL_NAMES, type CredentialKind } from '@flotilla/shared';
import { shortId } from '../../secrets/keyring.ts';
import type { Fingerprints, NodeCredentials } from './fingerprints.ts';
import type { Survey } from './members.ts';
import type { RotationItem, RotationRow } from './state/tables.ts';

export type Obstacle = ApiResponse<'POST /v1/rotation'>['waiting'][number];

const STEPS = ['distribute', 'switch', 'retire'] as const;
type Step = (typeof STEPS)[number];

/** Keys and secrets can be put first at once, because a node falls back to the one that its peers have. */
const INSTRUCTIONS: Readonly<Record<CredentialKind, Readonly<Record<Step, string>>>> = {
  key: {
    distribute: 'add the same new key (openssl rand -base64 32) as the first line, and keep the old one below it',
    switch: 'move the new key to the first line',
    retire: 'remove the old key (all lines but the first); keep a copy elsewhere for earlier backups',
  },
  secret: {
    distribute:
      'put the same new secret (openssl rand -base64 32) on the first line, and "accept: OLD-SECRET" on the second',
    switch: 'put the new secret on the first line, and "accept: OLD-SECRET" on the second',
    retire: 'remove the line with "accept:"',
  },
  ca: {
    distribute:
      'add the certificate of a new CA (flotilla certs init --dir new-ca) after the old one, also for API clients',
    switch:
      'keep both CAs, and give the node a certificate from the new one (flotilla certs issue), or its key in tlsCaKey, which must be ECDSA P-256',
    retire: 'remove the old CA',
  },
  token: {
    distribute: 'add the same new token (openssl rand -hex 32) as admin@cluster:TOKEN, before the old one',
    switch: 'move the new token, in plain text, before the old one',
    retire: 'remove the old admin token',
  },
};

/** Members with the same obstacle share one item. */
export function obstaclesOf(rotation: RotationRow, { reports, failures }: Survey): Obstacle[] {
  const all = [
    ...failures.map(({ id, message, isTemporary }) => ({ id, message, needsOperator: !isTemporary })),
    ...reports.flatMap((report) => {
      const { id, reloadError, errors } = report;
      const error = reloadError ?? errors[0];
      if (error !== undefined) return [{ id, message: error, needsOperator: true }];
      return rotation.items.flatMap((item) => {
        const step = firstOpenStep(rotation, item, report, reports);
        return step === undefined
          ? []
          : { id, message: messageOf(step, item, report), needsOperator: item.next === null };
      });
    }),
  ];
  return Array.from(
    Map.groupBy(all, ({ message }) => message),
    ([message, group]) => ({
      nodes: group.map(({ id }) => id),
      message,
      needsOperator: group.some(({ needsOperator }) => needsOperator),
    }),
  );
}

/** Earlier steps are checked again, because a file may have been reverted. */
function firstOpenStep(
  { phase }: RotationRow,
  { kind, next, old }: RotationItem,
  report: NodeCredentials,
  reports: readonly NodeCredentials[],
): Step | undefined {
  // The operator's new credential is the one that most members have put in front of the old ones.
  const added = reports
    .flatMap(({ loaded }) => (kind === 'token' ? loaded.token.used : loaded[kind].accepted))
    .filter((id) => !old.includes(id));
  const holders = (id: string): number => reports.filter(({ loaded }) => loaded[kind].accepted.includes(id)).length;
  const wanted = next ?? added.toSorted((a, b) => holders(b) - holders(a))[0] ?? '';
  const isNew = (id: string): boolean => id === wanted || (added.includes(id) && holders(id) === reports.length);
  const isDone = (step: Step, { accepted, used }: Fingerprints[CredentialKind]): boolean => {
    if (step === 'distribute') return accepted.includes(wanted);
    return step === 'switch' ? used.length > 0 && used.every(isNew) : !accepted.some((id) => old.includes(id));
  };
  const { loaded, stored } = report;
  return STEPS.slice(0, STEPS.findIndex((step) => step === phase) + 1).find(
    (step) => stored === null || !isDone(step, stored[kind]) || !isDone(step, loaded[kind]),
  );
}

function messageOf(step: Step, { kind, next, old }: RotationItem, { sources }: NodeCredentials): string {
  if (next !== null) return `has not completed this step for the ${CREDENTIAL_NAMES[kind]}; its log has the reason`;
  const which =
    kind === 'token' && step === 'retire' ? `, whose SHA-256 starts with ${old.map(shortId).join(' or ')}` : '';
  return `in ${sources[kind].location}, ${INSTRUCTIONS[kind][step]}${which}`;
}
