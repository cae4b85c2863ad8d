/** Generates the reference of node settings from the table that also defines their flags and environment variables. */
import { environmentName, flagName, SETTING_KEYS, SETTINGS } from '@flotilla/node';
import { code, escapeText, page, table } from './markdown.ts';

const INTRODUCTION = `Settings apply to one node, unlike the [configuration](configuration.md), which the cluster shares. Each setting is a
key in \`flotilla.yaml\`, an environment variable and a flag of \`./flotilla node\`. Flags override environment variables,
which override the file. Settings that end in \`Ms\` also accept units, such as \`30s\`.`;

const SEE_ALSO = `## See also

| settings | page |
|---|---|
| \`peers\`, \`join\` | [add a node](../nodes.md#add-a-node), [move a node](../nodes.md#move-a-node-to-another-address) |
| \`leaveOnTerminate\`, \`forgetAfterMs\` | [autoscaling](../autoscaling.md) |
| \`store…\` | [log in a database](../outside-log.md) |
| \`bindAddress\` | [listener addresses](../configuration.md#addresses-of-listeners) |
| \`publicAddresses\` | [DNS](../dns.md#records) |
| \`pluginDir\` | [plug-ins](../filters/plugin.md) |
| \`kubeconfig\`, \`kubernetes…\` | [Kubernetes](../kubernetes.md) |
| \`acmeDnsHook\` | [wildcards and internal sites](../dns-01.md#any-other-provider) |
| \`backup…\` | [backups](../backups.md#daily-backups) |
| \`addressHook\` | [address hook](../address-hook.md) |
| \`zone\` | [load balancing](../load-balancing.md#zones) |
| \`witness\` | [two balancers and a witness](../steering.md#two-balancers-and-a-witness) |
| tokens, certificates, keys and secrets | [secure a cluster](../threat-model.md#secure-a-cluster) |
| \`otlpEndpoint\`, \`otlpHeaders\` | [traces](../monitoring.md#traces) |`;

export function settingsPage(): string {
  const rows = SETTING_KEYS.map((key) => {
    const setting = SETTINGS[key];
    const flag = 'value' in setting ? `${flagName(key)} ${setting.value}` : flagName(key);
    return [code(key), `${code(environmentName(key))}<br>${code(flag)}`, escapeText(setting.help)];
  });
  return page('Node settings', [INTRODUCTION, table(['key', 'variable and flag', 'description'], rows), SEE_ALSO]);
}
