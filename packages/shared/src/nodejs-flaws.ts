/** The versions of Node.js on which Flotilla refuses to run, because a client could execute code in them. */

/** Returns why this version of Node.js, such as `26.15.0`, must not be used and what to install, or null if it is safe. */
export function nodejsFlaw(version: string): string | null {
  const [major, minor = 0, patch = 0] = version.split('.').map((part) => Number.parseInt(part, 10));
  const isAffected = major === 26 && (minor < 15 || (minor === 15 && patch < 1));
  if (!isAffected) return null;
  return (
    `Node.js ${version} lets any client execute code through JSON.parse (CVE-2026-143945). ` +
    'Use Node.js 26.15.1 or later, or Node.js 24: unset FLOTILLA_NODEJS and start a new process, which gets a safe version by itself. ' +
    'For an image, run "docker build --pull"'
  );
}
