/** The button that orders an ACME certificate at once. */
import type { AcmeCertificate } from '@flotilla/shared/api';
import { request } from '../../api/client.ts';
import { confirm } from '../../ui/dialog.tsx';
import { perform } from '../../ui/notifications.tsx';

async function renew({ name, status }: AcmeCertificate): Promise<void> {
  const form = await confirm({
    title: `Renew ${name} now?`,
    body: (
      <p>
        {status === 'failing'
          ? 'Fix the cause first, because CAs limit the number of failed attempts. If the CA has asked for a pause, the order waits for its end.'
          : 'The current certificate is served until the new one is issued. CAs limit how often they issue a certificate for the same names.'}
      </p>
    ),
    action: 'Renew',
  });
  if (form === null) return;
  await perform({
    run: () => request('POST /v1/acme/certificates/:name/renew', { params: { name } }),
    done: `The renewal of ${name} is requested.`,
  });
}

export const RenewButton = ({ acme }: { acme: AcmeCertificate }) => (
  <button type="button" class="plain" aria-label={`Renew now: ${acme.name}`} onClick={() => void renew(acme)}>
    Renew now
  </button>
);
