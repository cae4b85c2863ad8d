/** Lets `deploy`, `shift` and guards excuse a probe that is meant to fail. */

/** Whether one of the values of `--accept` names the probe. Its query does not count. */
export function isProbeAccepted({ url }: { readonly url: string }, accept: readonly string[]): boolean {
  const { hostname, pathname } = new URL(url);
  return accept.some((text) => {
    const named = /^(\/|https?:)/.test(text) ? URL.parse(text, url) : null;
    return text === 'all' || (named?.hostname === hostname && named.pathname === pathname);
  });
}
