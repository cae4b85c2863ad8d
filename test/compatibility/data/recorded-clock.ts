/**
 * Preloaded into a node to move its wall clock to the time of a recording. Sessions, leases, certificates and results of
 * requests would otherwise expire, and the test would check less with each year.
 */

const offsetMs = Number(process.env['FLOTILLA_TEST_CLOCK_OFFSET_MS']);
const realNow = Date.now;

Date.now = () => realNow() + offsetMs;
globalThis.Date = new Proxy(Date, {
  construct: (target, args, newTarget) => Reflect.construct(target, args.length > 0 ? args : [Date.now()], newTarget),
});
