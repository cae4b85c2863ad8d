/** Applies the options of `expose` to an app. Applying them to the result again changes nothing. */
import { type App, poolsOf } from '@flotilla/shared/apps';
import { withBackends } from './pool.ts';
import type { SiteOptions } from './site-options.ts';

/** The settings of an order are left to `withOrder`, because it is not yet known whether the host gets one. */
export function withOptions(current: App, options: SiteOptions): App {
  const { httpPort, httpsPort, address } = options;
  const moved = withBackends(current, options);
  const hasNewBackend = moved.backends?.some((backend) => !current.backends?.includes(backend)) === true;
  const app = {
    ...(hasNewBackend && options.public !== true ? withoutPublic(moved) : moved),
    ...(httpPort !== undefined && { httpPort }),
    ...(httpsPort !== undefined && { httpsPort }),
    ...(address !== undefined && { address }),
    ...(options.public === true && { public: true }),
  };
  const chosen = withScheme(app, options);
  return chosen.plainHttp === true ? withoutHttpsPort(chosen) : chosen;
}

/** An earlier `--public` holds only for the backends that were named with it. Routes to other pools keep theirs. */
function withoutPublic({ public: _public, ...app }: App): App {
  const routes = app.routes?.map((route) => {
    const { public: _ofRoute, ...rest } = route;
    const pools = poolsOf(route);
    return pools.length === 0 || pools.includes(app.app) ? rest : route;
  });
  return { ...app, ...(routes && { routes }) };
}

/** `--plain-http`, `--certificate` and `--acme` each replace the app's previous choice. */
function withScheme(app: App, options: SiteOptions): App {
  const { plainHttp: _plainHttp, certificate: _certificate, acme, ...undecided } = app;
  if (options.acme === true) return { ...undecided, acme: acme ?? {} };
  const { certificates = [], ...withoutOrder } = undecided;
  const others = certificates.filter(({ name }) => name !== acme?.ca);
  const rest = { ...withoutOrder, ...(others.length > 0 && { certificates: others }) };
  if (options.certificate !== undefined) return { ...rest, certificate: options.certificate };
  if (options.plainHttp !== true) return app;
  const { httpPort, ...portless } = rest;
  return { ...portless, ...(typeof httpPort === 'number' && { httpPort }), plainHttp: true };
}

export function withoutHttpsPort({ httpsPort: _httpsPort, ...app }: App): App {
  return app;
}
