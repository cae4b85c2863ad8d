/** Records where each shared credential comes from, so that a rotation can replace its files or name its variable. */
import { resolve } from 'node:path';
import type { CredentialSource } from '@flotilla/controlplane';
import { environmentName, type SettingKey } from './definitions.ts';
import type { GivenSettings } from './sources.ts';
import type { NodeSettings } from './types.ts';

export function credentialSources(given: GivenSettings): NodeSettings['credentialSources'] {
  const pathOf = (key: SettingKey): string | undefined => given[key] && resolve(given[key].text);
  const sourceOf = (valueKey: SettingKey, fileKey: SettingKey): CredentialSource => {
    const [origin, file] = [given[valueKey]?.origin, pathOf(fileKey)];
    return {
      location: origin ?? file ?? environmentName(fileKey),
      files: origin === undefined && file !== undefined ? [file] : [],
    };
  };
  const [caKey, ca = environmentName('tlsCa')] = [pathOf('tlsCaKey'), pathOf('tlsCa')];
  return {
    key: sourceOf('key', 'keyFile'),
    secret: sourceOf('clusterSecret', 'clusterSecretFile'),
    ca: { location: ca, files: caKey === undefined || caKey === ca ? [] : [caKey, ca] },
    token: sourceOf('apiTokens', 'apiTokensFile'),
  };
}
