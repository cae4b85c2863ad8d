# A workspace of its own, so that only `npm run frameworks:install` downloads Next.js.

# Next.js needs it only to optimize images.
ignoredOptionalDependencies:
  - sharp

minimumReleaseAge: 0
verifyDepsBeforeRun: false
updateNotifier: false
