/** `flotilla expose` adds a site to a cluster, as an app. `flotilla proxy` runs one node with one site, in the foreground. */
import { type Command, InvalidArgumentError, Option } from 'commander';
import { type HostPort, PORT_MAX } from '@flotilla/shared';
import { takeOverOption } from '../apps/index.ts';
import { CliCommand } from '../cli-command.ts';
import { apiCommand, apiContext, durationOption, numberBetween } from '../command-base/index.ts';
import { withGuardOptions } from '../guards/index.ts';
import { CERTIFICATE_WAIT_MS } from '../limits.ts';
import { collectTargets, parseListen, parseSiteName } from './arguments.ts';
import type { ProxyOptions } from './run-proxy.ts';
import type { ExposeOptions } from './site-options.ts';

/** Leaves room for the Raft port, and for the search for a free pair. */
const API_PORT_MAX = 65_000;

export function exposeCommand(): Command {
  const port = numberBetween(1, PORT_MAX);
  const command = apiCommand('expose', 'Serve a site through the cluster, with HTTPS if its name is public').argument(
    '<name>',
    'host name of the site',
    parseSiteName,
  );
  addBackendOptions(command)
    .option('--address <ip/bits>', 'virtual address that one healthy node holds, such as 10.0.0.100/24')
    .option(
      '--http-port <port>',
      'port for HTTP; if the default is not published, a published listener is used',
      port,
      80,
    )
    .option('--https-port <port>', 'port for HTTPS', port, 443)
    .addOption(new Option('--plain-http', 'serve HTTP without a certificate').conflicts(['certificate', 'acme']))
    .addOption(new Option('--certificate <name>', 'use this certificate of the configuration').conflicts('acme'))
    .option('--acme', 'order a certificate even if the name is not public or has an uploaded certificate')
    .addOption(new Option('--acme-email <address>', 'contact for the ACME account').env('FLOTILLA_ACME_EMAIL'))
    .addOption(
      new Option(
        '--acme-directory <url>',
        "directory URL of the CA (default: that of the cluster's other certificates, or Let's Encrypt)",
      ).env('FLOTILLA_ACME_DIRECTORY'),
    )
    .addOption(
      new Option('--acme-ca <file>', "PEM file of the CA that signed the ACME server's certificate").env(
        'FLOTILLA_ACME_CA',
      ),
    )
    .addOption(
      durationOption('--timeout <time>', 'how long to wait for the certificate; 0 does not wait', CERTIFICATE_WAIT_MS),
    )
    .option('--public', 'serve the site without the access rules that its backends have under other names')
    .addOption(takeOverOption())
    .option('--dry-run', 'show the changes without applying them')
    .option('-y, --yes', 'do not ask before removing backends');
  return withGuardOptions(command)
    .action(async (host: string, options: ExposeOptions, self: Command) => {
      const { runExpose } = await import('./run-expose.ts');
      const given = self.options.filter((option) => self.getOptionValueSource(option.attributeName()) === 'cli');
      await runExpose(apiContext(self), host, { ...options, typed: given.flatMap(({ long }) => long ?? []) });
    })
    .examples(
      'expose shop.example.com --to 10.0.0.21:3000 --to 10.0.0.22:3000 --address 10.0.0.100/24',
      'expose wiki.internal --to 10.0.0.30:8000 --dry-run',
      'expose shop.example.com --to 10.0.0.21:3000 --certificate shop',
    )
    .notes(`The site becomes an app. Running the command again replaces its backends, and changes only what the other options name.
Ordering a certificate accepts the terms of service of the CA.`);
}

export function proxyCommand(): Command {
  const command = new CliCommand(
    'proxy',
    'Balance HTTP requests over your backends on this machine until Ctrl-C',
  ).argument('<listen>', ':PORT for all IPv4 addresses, or IP:PORT', parseListen);
  return addBackendOptions(command)
    .option('--data-dir <dir>', 'directory for the configuration (default: .flotilla/proxy-PORT)')
    .option(
      '--api-port <port>',
      'port of the API and dashboard on 127.0.0.1 (default: 7400, or the first free one from 7410)',
      numberBetween(1, API_PORT_MAX),
    )
    .action(async (listen: HostPort, options: ProxyOptions) => {
      const { runProxy } = await import('./run-proxy.ts');
      await runProxy(listen, options);
    })
    .examples('proxy :8080 --to :3000', 'proxy :8080 --to 10.0.0.21:3000 --to 10.0.0.22:3000')
    .notes(`The proxy is a node with an ordinary configuration, which \`get config\` and \`apply\` read and change. A start with the
same arguments uses the stored configuration. A start with other arguments replaces the backends and keeps other edits.
To start afresh, delete the data directory.`);
}

function addBackendOptions<C extends Command>(command: C): C {
  return command
    .requiredOption(
      '--to <backend>',
      'HOST:PORT, :PORT, unix:PATH or an http(s) URL; repeat it for each backend',
      collectTargets,
    )
    .option(
      '--health-path <path>',
      'path that must return 200 or 204 (default: /, which may also redirect or return 401, 404 and the like)',
      parsePath,
    )
    .option('--skip-verify', 'accept any certificate from https backends');
}

function parsePath(text: string): string {
  if (!/^\/[^\s#]*$/.test(text)) throw new InvalidArgumentError('must be a path, such as /healthz');
  return text;
}
