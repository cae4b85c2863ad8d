/** Reads and validates the settings of a node. */
export { isLoopback } from './addresses.ts';
export { renewalError } from './certificates.ts';
export { configuredDataDir } from './configured-data-dir.ts';
export { environmentName, flagName, isOn, isSwitch, SETTING_KEYS, type SettingKey, SETTINGS } from './definitions.ts';
export { type ResolvedSettings, resolveSettings } from './resolve.ts';
export { collectSettings, type SettingSources } from './sources.ts';
export { warnOfMalformedTokens } from './tokens.ts';
export type { NodeSettings, StoreSettings } from './types.ts';
