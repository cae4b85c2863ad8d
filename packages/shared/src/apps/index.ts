/**
 * An app is one site, written as a unit. These pure functions turn it into ordinary resources, so the proxy does not know
 * about apps. `choosePlacement` reads the cluster, `expandApp` builds the resources, and `replaceResources` puts them in.
 */
export * from './certificates.ts';
export * from './client-ports.ts';
export * from './cluster-part.ts';
export * from './describe.ts';
export * from './document.ts';
export * from './expand.ts';
export * from './host-routes.ts';
export * from './hosts.ts';
export * from './orders.ts';
export * from './placement.ts';
export * from './resources.ts';
export * from './schema.ts';
export * from './site-view.ts';
export * from './size.ts';
