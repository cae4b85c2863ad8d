/** The options with which other commands act on apps. */
import { InvalidArgumentError, Option } from 'commander';

export const APP_NAME = /^[a-z0-9][a-z0-9-]*$/;

export const takeOverOption = (): Option =>
  new Option('--take-over', 'let an app take hosts, addresses, pools and certificates from what is no app');

/** The name becomes part of a URL path, where an empty one or `..` would select another resource. */
export const appOption = (description: string): Option =>
  new Option('--app <name>', description).argParser((name) => {
    if (APP_NAME.test(name)) return name;
    throw new InvalidArgumentError('must be the name of an app, as `flotilla apps` lists it');
  });
