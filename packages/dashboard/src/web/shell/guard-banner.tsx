/** The banners above every page that show guarded changes, and then their results. */
import type { Guard } from '@flotilla/shared/api';
import { useEffect, useState } from 'preact/hooks';
import { request } from '../api/client.ts';
import { guardProgress, guardTitle, isActive } from '../cluster/guard-text.ts';
import { dismissGuard, guards, shownRevisions, updateGuards } from '../cluster/guards.ts';
import { useCluster, useMayConfigure } from '../cluster/state.ts';
import { abbreviated, count } from '../ui/format.ts';
import { CloseButton, Sign } from '../ui/labels.tsx';
import { perform } from '../ui/notifications.tsx';

/** The limit for active guards, and that for results. */
const SHOWN_MAX_COUNT = 3;

function Actions({ guard: { revision, shift } }: { guard: Guard }) {
  const [isBusy, setBusy] = useState(false);
  // Below feature level 7, the watch continues after a confirmation, and a second one would have no effect.
  const [isConfirmed, setConfirmed] = useState(false);
  const options = { params: { revision } };
  const decide = async (run: () => Promise<unknown>, done: string) => {
    setBusy(true);
    const isDone = await perform({ run, done });
    setBusy(false);
    setConfirmed(isConfirmed || (isDone && shift === null));
  };
  const accept = () => request('POST /v1/guards/:revision/confirm', options);
  const abort = async () => {
    const { status, evidence } = await request('POST /v1/guards/:revision/abort', options);
    if (status !== 'undone') throw new Error(`revision ${revision} could not be undone: ${evidence.at(-1)}`);
  };
  const confirmed = shift === null ? `Confirmed revision ${revision}.` : `Confirmed the step of ${shift.percent} %.`;
  return (
    <div class="bar">
      {!isConfirmed && (
        <button type="button" class="primary" disabled={isBusy} onClick={() => void decide(accept, confirmed)}>
          Confirm
        </button>
      )}
      <button type="button" disabled={isBusy} onClick={() => void decide(abort, `Undid revision ${revision}.`)}>
        Undo now
      </button>
    </div>
  );
}

function GuardBanner({ guard }: { guard: Guard }) {
  const mayDecide = useMayConfigure();
  const { tone, title } = guardTitle(guard);
  const { revision, status, summary, author, evidence, kept, cause, reopened = [] } = guard;
  // The time left is outside the status, so that a screen reader does not announce it every second.
  return (
    <div class={`guard panel ${tone}-edge`}>
      <p>
        <strong class={tone === 'quiet' ? '' : tone} role="status">
          <Sign tone={tone} />
          {title}
        </strong>{' '}
        <span class="num">{guardProgress(guard)}</span>{' '}
        <small>
          <bdi>{summary}</bdi> · <bdi>{author}</bdi>
        </small>
      </p>
      {isActive(guard) && mayDecide && <Actions guard={guard} />}
      {!isActive(guard) && <CloseButton onClick={() => dismissGuard(revision)} />}
      {status !== 'watching' && evidence.length + kept.length + reopened.length > 0 && (
        <ul>
          {reopened.length > 0 && (
            <li>
              <strong class="bad" role="alert">
                Revoked access may work again, because the undo reverted {abbreviated(reopened)}.
              </strong>
            </li>
          )}
          {evidence.map((finding) => (
            <li>{finding}</li>
          ))}
          {kept.length > 0 && (
            <li>
              {cause === null ? 'Replaced by later changes' : 'Not restored'}: {abbreviated(kept)}
            </li>
          )}
        </ul>
      )}
    </div>
  );
}

const isUrgent = ({ confirmLeftMs, cause }: Guard): number => Number(confirmLeftMs !== null || cause !== null);

export function GuardBanners() {
  const { status } = useCluster();
  useEffect(() => void updateGuards(status.revision), [status]);
  const all = guards.value
    .filter(({ revision }) => shownRevisions.value.has(revision))
    .toSorted((a, b) => isUrgent(b) - isUrgent(a));
  const [active, ended] = [all.filter(isActive), all.filter((guard) => !isActive(guard))];
  return (
    <>
      {[...active.slice(0, SHOWN_MAX_COUNT), ...ended.slice(0, SHOWN_MAX_COUNT)].map((guard) => (
        <GuardBanner key={guard.revision} guard={guard} />
      ))}
      {active.length > SHOWN_MAX_COUNT && (
        <p class="hint">… and {count(active.length - SHOWN_MAX_COUNT, 'more guarded change')}</p>
      )}
    </>
  );
}
