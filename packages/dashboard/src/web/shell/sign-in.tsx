/** The sign-in form, which replaces the page if the node requires a token. */
import { useEffect, useRef } from 'preact/hooks';
import { type ApiError, errorText } from '../api/client.ts';
import { resetPolling } from '../api/poll.ts';
import { setToken, token } from '../api/token.ts';
import { Facts, Notice } from '../ui/page.tsx';

const TOKEN_SOURCES = {
  'Docker Compose': [<code>flotilla-dev</code>, ', unless you set ', <code>FLOTILLA_TOKEN</code>],
  'flotilla init or join': <code>sudo cat /etc/flotilla/tokens</code>,
  Helm: <code>{"kubectl -n flotilla get secret flotilla -o jsonpath='{.data.apiTokens}' | base64 -d"}</code>,
  'Other installations': ['The node setting ', <code>apiTokens</code>, ' or ', <code>apiTokensFile</code>],
};

/** The text is the same for every cluster, because it is shown without authentication. */
const TokenSources = () => (
  <section>
    <h2>Where to find the token</h2>
    <Facts facts={TOKEN_SOURCES} layout="" />
    <p class="hint">
      If an entry reads <code>admin:TOKEN</code> or <code>admin@cluster:TOKEN</code>, enter only the part after the
      colon.
    </p>
  </section>
);

export function SignIn({ error }: { error: ApiError }) {
  const field = useRef<HTMLInputElement>(null);
  useEffect(() => {
    document.title = 'Sign in · Flotilla';
    field.current?.focus();
  }, []);
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    setToken(field.current?.value.trim().replace(/^Bearer\s+/i, '') ?? '');
    resetPolling();
  };
  return (
    <main id="login">
      <form class="panel" onSubmit={submit}>
        <h1>
          <img src="mark.svg" alt="" width="26" height="26" /> Sign in to Flotilla
        </h1>
        {/* The hint of the API is written for programs, so a wrong token gets a message of its own. */}
        {token.value !== null && (
          <Notice tone="bad">
            {error.status === 401 ? 'Invalid token. Check that you copied all of it.' : errorText(error)}
          </Notice>
        )}
        <label>
          API token
          {/* Other characters cannot be sent in a header. */}
          <input
            id="token"
            ref={field}
            type="password"
            autocomplete="current-password"
            pattern="[ -~]+"
            title="A token has only ASCII characters."
            required
          />
        </label>
        <button type="submit" class="primary">
          Sign in
        </button>
        <p class="hint">The token is kept in this tab until you close it.</p>
        <TokenSources />
      </form>
    </main>
  );
}
