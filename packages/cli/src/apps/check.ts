/** The checks of `flotilla validate` for apps. */
import { checkAppsOffline, type DocumentCheck } from '@flotilla/node';
import type { ApiClient } from '../client/index.ts';
import type { ConfigFiles } from '../document/config-source.ts';
import { withLocation } from '../document/locations.ts';
import { type Affecting, remarkAffected } from '../guards/index.ts';
import { AppInput } from './input.ts';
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
    client === null ? checkAppsOffline(body) : dryRunApps(client, body, ''),
  );
  input.warn(found.warnings ?? []);
  remarkAffected(found);
  const notChecked = (found.notChecked ?? []).map((detail) => withLocation(input.locate(detail)));
  return { warnings: input.warnings, notChecked };
}
