/** The ACME settings of an exposed site. It has no file, so what the options leave open stays as the cluster has it. */
import { EXIT } from '@flotilla/shared';
import { accountOf, type Acme, type Cluster, type OrderSettings } from '@flotilla/shared/apps';
import { CliError } from '../cli-error.ts';

export function orderSettings(options: OrderSettings, stored: Acme | undefined, cluster: Cluster): OrderSettings {
  if (stored === undefined) return { ...defaultAccount(cluster, options.directory), ...options };
  const { ca: _ca, eab: _eab, ...portable } = stored;
  // The trust anchor and the account binding belong to the previous CA.
  const isSameCa = options.directory === undefined || options.directory === stored.directory;
  return { ...(isSameCa ? stored : portable), ...options };
}

/** A further site uses the CA of the others, so that a forgotten option does not send an internal name to a public CA. */
function defaultAccount({ certificates, mayShare, settings }: Cluster, wanted: string | undefined): OrderSettings {
  const orders = certificates.filter(mayShare).flatMap(({ acme }) => acme ?? []);
  const candidates = [[settings?.acme ?? []].flat(), orders]
    .map((all) => all.filter(({ directory }) => wanted === undefined || directory === wanted))
    .find((all) => all.length > 0);
  if (new Set(candidates?.map(({ directory }) => directory)).size > 1)
    throw new CliError(
      EXIT.usage,
      'the certificates of this cluster have different CAs, and settings.acme is not set; set --acme-directory',
    );
  return accountOf(candidates?.[0]);
}
