/** Translates an IngressClass with the ListenerSettings that its `spec.parameters` name. */
import { type Resource, resourceName } from '@flotilla/controlplane/provider';
import { requiresCertificates, withSettings } from '../listener-settings/apply.ts';
import { meansSettings, resolveSettings } from '../listener-settings/resolve.ts';
import type { HostOwners } from '../host-owners.ts';
import { refusalMessage, unknownIn } from '../known-fields.ts';
import { addAddress, translateClass, type TranslatedClass } from './ingress-class.ts';
import type { Output } from './output.ts';
import { settingsOf } from './settings.ts';
import { CLASS_SHAPE, type Ingress, type IngressClass } from './types.ts';

export function translateWithSettings(
  ingressClass: IngressClass,
  ingresses: readonly Ingress[],
  output: Output,
  owners: HostOwners,
): TranslatedClass & { readonly isClosed?: true } {
  const { name } = ingressClass.metadata;
  const parameters = ingressClass.spec?.parameters;
  const reference = parameters && { ...parameters, group: parameters.apiGroup ?? '' };
  const unknown = unknownIn(ingressClass.spec, CLASS_SHAPE, 'spec');
  // A class that was taken over from another controller may still have the parameters of that one.
  if (unknown === null && (reference === undefined || !meansSettings(reference)))
    return translateClass(ingressClass, ingresses, output, { owners });
  const settings = unknown === null ? resolveSettings(reference, output.objects) : { error: refusalMessage(unknown) };
  if ('error' in settings) {
    output.warn(ingressClass, 'InvalidParameters', `No Ingress of this class is served. ${settings.error}`);
    for (const ingress of ingresses)
      output.warn(ingress, 'NotServed', `The IngressClass ${name} has invalid parameters. ${settings.error}`);
    // The addresses stay in the statuses, because DNS records may be derived from them.
    const published = ingresses.filter(({ status }) => status?.loadBalancer?.ingress !== undefined);
    return { address: addAddress(ingressClass, output), servedIngresses: new Set(published), isClosed: true };
  }
  const translated = translateClass(ingressClass, ingresses, output, { owners, settings });
  const listeners = new Set(['http', 'https'].map((scheme) => resourceName('ingress', name, scheme)));
  const isOwn = (it: Resource): boolean =>
    it.kind === 'route' ? listeners.has(it.value.listener) : it.kind === 'listener' && listeners.has(it.name);
  const own = [...output.resources.values().filter(isOwn)];
  for (const resource of own) output.resources.delete(`${resource.kind} ${resource.name}`);
  for (const resource of withSettings(own, settings)) output.add(resource);
  if (requiresCertificates(settings))
    for (const ingress of ingresses.filter((it) => settingsOf(it).isPassthrough))
      output.warn(ingress, 'NotServed', 'The class requires client certificates, which ssl-passthrough cannot verify.');
  return translated;
}
