/** The options and subcommands with which `secrets` and `certs` show and change who owns an item, and who may use it. */
import { type Command, Option } from 'commander';
import { EXIT, type OwnedItem } from '@flotilla/shared';
import { CliError } from '../../cli-error.ts';
import { type ApiClient, hasErrorCode, OldNodeError, type Query } from '../../client/index.ts';
import { apiCommand, type ApiContext } from '../../command-base/index.ts';
import { showDone } from '../../output/index.ts';

type Kind = OwnedItem['kind'];

const GROUPS = { secret: 'secrets', certificate: 'certs' } as const;

export interface OwnerOptions {
  readonly app?: string;
  readonly allow?: readonly string[];
}

export function withOwnerOptions<C extends Command>(command: C): C {
  const allow = new Option('--allow <app>', 'let this app use it; can be repeated');
  return command
    .option(
      '--app <name>',
      "the app that owns it (default: the owner stays; if it is new, the cluster or the token's app)",
    )
    .addOption(allow.argParser((app: string, before: readonly string[] | undefined) => [...(before ?? []), app]));
}

export const ownerQuery = ({ app, allow }: OwnerOptions): Query => ({ app, allow: allow?.join() });

export function ownerCommands(kind: Kind): Command[] {
  const change = async ({ client, format }: ApiContext, name: string, ownership: object, result: string) => {
    const { body } = await client.call('PATCH /v1/owners/:kind/:name', { params: { kind, name }, body: ownership });
    showDone(format, `${kind} ${name} ${result}`, body);
  };
  const named = (verb: string, summary: string) => apiCommand(verb, summary).argument('<name>', `name of the ${kind}`);
  return [
    named('allow', `Let an app use a ${kind} that it does not own`)
      .argument('<app>', 'name of the app')
      .run((context, name: string, app: string) => change(context, name, { allow: [app] }, `is allowed for app ${app}`))
      .examples(`${GROUPS[kind]} allow company shop`),
    named('disallow', `End the permission of an app to use a ${kind}`)
      .argument('<app>', 'name of the app')
      .run((context, name: string, app: string) =>
        change(context, name, { disallow: [app] }, `is not allowed for app ${app}`),
      )
      .examples(`${GROUPS[kind]} disallow company shop`),
    named('move', `Give a ${kind} to an app or to the cluster`)
      .addOption(
        new Option('--app <name>', 'give it to this app, whose tokens can then replace it').conflicts('cluster'),
      )
      .option('--cluster', 'give it to the cluster')
      .run(async (context, name: string, { app, cluster }: { app?: string; cluster?: boolean }) => {
        if (app === undefined && cluster !== true)
          throw new CliError(EXIT.usage, 'name the new owner, with --app NAME or --cluster');
        await change(context, name, { app: app ?? null }, `belongs to ${app ? `app ${app}` : 'the cluster'}`);
      })
      .examples(`${GROUPS[kind]} move shop --app shop`, `${GROUPS[kind]} move company --cluster`),
  ];
}

export interface OwnerView {
  /** For example `cluster` or `app shop`. */
  readonly ownedBy: string;
  readonly allowedApps: readonly string[];
  readonly usedBy: readonly string[];
}

/** Returns the views by name. During an upgrade, a node of the previous release has none, and refuses the request of a team. */
export async function readOwners(client: ApiClient, kind: Kind, query: Query = {}): Promise<Map<string, OwnerView>> {
  const { items } = await client.get('GET /v1/owners', { query }).catch((error: unknown) => {
    if (error instanceof OldNodeError || hasErrorCode(error, 403)) return { items: [] };
    throw error;
  });
  const viewOf = ({ owner, allowedApps, usingApps, otherUsers }: OwnedItem): OwnerView => ({
    ownedBy: owner.name === undefined ? owner.kind : `${owner.kind} ${owner.name}`,
    allowedApps,
    usedBy: [...usingApps.map((app) => `app ${app}`), ...otherUsers],
  });
  return new Map(items.filter((item) => item.kind === kind).map((item) => [item.name, viewOf(item)]));
}
