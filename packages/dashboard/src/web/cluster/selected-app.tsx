/** The app to which a page is limited. The API does the selecting, so pages only pass the parameter on. */
import { parameter, setParameters } from '../shell/location.ts';
import { CloseButton } from '../ui/labels.tsx';

/** Returns the query parameter for the app in the URL. */
export const selectedApp = (): { readonly app: string | undefined } => ({ app: parameter('app') || undefined });

export function SelectedApp() {
  const { app } = selectedApp();
  if (app === undefined) return null;
  return (
    <span class="selected-app">
      App <strong>{app}</strong>
      <CloseButton label="Show all apps" onClick={() => setParameters({ app: '' })} />
    </span>
  );
}
