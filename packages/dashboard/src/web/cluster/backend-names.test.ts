/** Tests which backends are named by their address. */
import { expect, it } from 'vitest';
import { nameOf, trackNames, withBackendNames } from './backend-names.ts';

it.each([
  ['10-0-0-11-8082', '10.0.0.11:8082', '10.0.0.11:8082'],
  ['web-1-internal-80', 'Web-1.internal:80', 'Web-1.internal:80'],
  ['0--1-80', '[::1]:80', '[::1]:80'],
  ['unix--run-app-sock', 'unix:/run/app.sock', 'unix:/run/app.sock'],
  ['b1', '10.0.0.11:8082', 'b1'],
  ['10-0-0-11-8082', '10.0.0.12:8082', '10-0-0-11-8082'],
])('names the backend %s at %s as %s', (id, address, name) => {
  expect(nameOf({ id, address })).toBe(name);
});

it('names current and removed backends in a text, and leaves other words alone', () => {
  const backends = [
    { id: 'web-3000', address: 'web:3000' },
    { id: '10-0-0-1-80', address: '10.0.0.2:80' },
  ];
  trackNames([{ name: 'shop', backends }]);
  expect(withBackendNames('Backend shop/web-3000 is down.')).toBe('Backend shop/web:3000 is down.');
  expect(withBackendNames('removed 10-0-0-9-80, shop/10-0-0-8-80')).toBe('removed 10.0.0.9:80, shop/10.0.0.8:80');
  const others = 'shop/10-0-0-1-80, blog/web-3000, pool web-3000, 2027-01-05 and GET /a/b/c';
  expect(withBackendNames(others)).toBe(others);
});
