/** The checks of `flotilla validate` for apps. */
import { checkDocument, type DocumentCheck } from '@flotilla/node';
import { type ErrorDetail, FlotillaError } from '@flotilla/shared';
import type { ApiClient } from '../client/index.ts';
import { type ConfigFiles, refusal } from '../document/config-source.ts';
import { withLocation } from '../document/locations.ts';
import { type Affecting, remarkAffected } from '../guards/index.ts';
import { type AppBody, AppInput } from './input.ts';
import { OfflineCluster } from './offline-cluster.ts';
import { dryRunApps } from './requests.ts';

/** Prints the warnings and throws the errors. Without a client, it works offline. */
export async function checkApps(
  files: ConfigFiles,
  client: ApiClient | null,
  expandEnv?: boolean,
): Promise<DocumentCheck> {
  const input = new AppInput(files, expandEnv);
  const body = await input.body();
  const found = await input.withLocations<Partial<DocumentCheck> & Affecting>(
    client === null ? checkOffline(body) : dryRunApps(client, body, ''),
  );
  input.warn(found.warnings ?? []);
  remarkAffected(found);
  const notChecked = (found.notChecked ?? []).map((detail) => withLocation(input.locate(detail)));
  return { warnings: input.warnings, notChecked };
}

async function checkOffline({ apps, config = {} }: AppBody): Promise<DocumentCheck> {
  const cluster = new OfflineCluster(config);
  for (const [at, app] of apps.entries()) cluster.add(app, `apps[${at}]`);
  const { warnings, notChecked } = await checkAssuming(cluster);
  const general = {
    path: 'apps[0].hosts',
    message: 'whether hosts and names are free, and every node can open the ports',
  };
  return {
    warnings: cluster.inFiles(warnings),
    notChecked: [general, ...cluster.assumptions, ...cluster.inFiles(notChecked.filter(isAboutKey))],
  };
}

/** The other entries concern the ports and the feature level of the cluster. */
const isAboutKey = ({ path }: ErrorDetail): boolean => /^(certificates|secrets)\[\d+\]\.(keyPem|value)$/.test(path);

/** Assumes that the cluster has what the apps refer to, so that the remaining checks can run. */
async function checkAssuming(cluster: OfflineCluster): Promise<DocumentCheck> {
  for (;;) {
    try {
      return await checkDocument(cluster.document);
    } catch (error) {
      if (!(error instanceof FlotillaError) || error.code !== 'INVALID_CONFIG') throw error;
      if (cluster.assumeMissing(error.details)) continue;
      const errors = cluster.inFiles(error.details);
      throw errors.length === 0 ? error : refusal(errors);
    }
  }
}
