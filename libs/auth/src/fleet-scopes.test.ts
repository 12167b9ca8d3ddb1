import { expect, it } from 'vitest'
import { fleetAccessRules } from './fleet.ts'

it.each([
  ['shop/', 'web.service', 'shop', true],
  ['shop/', 'web.service', 'shop2', false],
  ['shop-*/', 'web.service', 'shop-eu', true],
  ['*/', 'web.service', undefined, false],
  ['shop*', 'web.service', 'shop', false],
  ['web*', undefined, undefined, true],
  ['web.*.service', 'web.service', undefined, false],
  ['*-*-*', 'web-eu.service', undefined, false],
])('the scope %s covers the unit %s of the application %s: %s', (scope, unit, application, isCovered) => {
  const rule = fleetAccessRules.roleAllows(`deployer:${scope}`, { action: 'submit', unit, application })
  expect(rule !== undefined).toBe(isCovered)
})

it('a scope of units does not limit the logs that a user can read', () =>
  expect(fleetAccessRules.roleAllows('operator:web*', { action: 'read', logOf: 'm1' })).toBeDefined())
