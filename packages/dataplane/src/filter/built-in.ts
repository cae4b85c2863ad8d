/** The type of a built-in filter. Unlike a plug-in, it also gets the services of its proxy thread. */
import type { FilterConfig, FilterConfigOf, FilterServices, HttpFilter } from '@flotilla/shared';
import type { DataplaneContext } from '../base/context.ts';

export type BuiltInFilter<T extends FilterConfig['type'], State = object> = (
  config: FilterConfigOf<T>,
  services: FilterServices,
  context: DataplaneContext,
) => HttpFilter<State>;

export type BuiltInFilters = { readonly [T in FilterConfig['type']]: BuiltInFilter<T> };
