/** Lets `deploy`, `shift` and guards excuse a probe that is meant to fail. */

/** Whether one of the values of `--accept` names the probe. Its query does not count. */
export function isProbeAccepted({ url }: { readonly url: string }, accept: readonly string[]): boolean {
  const { hostname, pathname } = new URL(url);
  return accept.some((text) => {
    const named = /^(\/|https?:)/.test(text) ? URL.parse(text, url) : null;
    return text === 'all' || (named?.hostname === hostname && named.pathname === pathname);
  });
}

export function* probeErrors(app: ProbedApp): Generator<ErrorDetail> {
  const { probes = [] } = app;
  for (const [at, probe] of probes.entries()) {
    // A server that resolves `//name` or `/\name` as a URL would read it as another host.
    if (!/^\/(?![/\\])[!-"$-~]*$/.test(probe.path))
      yield {
        path: `probes[${at}].path`,
        message: 'must start with a single slash, and have no # or spaces; percent-encode characters outside ASCII',
      };
    if (probe.host !== undefined && probedHost(app, probe) === null)
      yield { path: `probes[${at}].host`, message: "must be one of the app's hosts, or a name below its wildcard" };
  }
  if (probes.length > 0 && requiresClientCertificate(app.listener?.tls))
    yield {
      path: 'probes',
      message: 'cannot pass a listener that requires a client certificate; remove them, and use deploy --check',
    };
}
