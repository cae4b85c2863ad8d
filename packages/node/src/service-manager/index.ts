/** The integration with a service manager such as systemd. */
export { watchEnvironment } from './next-environment.ts';
export { type ServiceManager, serviceManagerOf } from './service-manager.ts';
export { openReloadResult } from './reload-result.ts';
