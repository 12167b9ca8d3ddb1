import { expect, it } from 'vitest'
import { type ClientRoles, checkAccess, checkFleetAccess, type FleetAccessRequest } from './check-access.ts'

const roles = { reader: { read: ['/app/*'] }, writer: { write: ['/app/port'], delete: ['*'] } }

it.each<[ClientRoles, string, string, boolean, string]>([
  ['reader', 'read', '/app/a/b', true, 'role reader may read /app/*'],
  ['reader', 'read', '/application', false, 'role reader may not read /application'],
  ['reader', 'write', '/app/port', false, 'role reader may not write /app/port'],
  ['writer', 'write', '/app/port/x', false, 'role writer may not write /app/port/x'],
  [['reader', 'writer'], 'delete', 'x', true, 'role writer may delete *'],
  [['reader', 'root'], 'write', '/x', false, 'role reader may not write /x; there is no role "root"'],
  ['constructor', 'name', '/x', false, 'there is no role "constructor"'],
  ['reader', 'toString', '/x', false, 'role reader may not toString /x'],
  [undefined, 'read', '/app/a', false, 'the client has no role'],
])('%j may %s %s: %s', (role, action, key, allowed, reason) => {
  expect(checkAccess(roles, { role, action, key })).toEqual({ allowed, reason })
})

it.each<[FleetAccessRequest, boolean]>([
  [{ role: 'viewer', action: 'read' }, true],
  [{ role: 'viewer', action: 'run', unit: 'web@1.service' }, false],
  [{ role: 'operator:web@*', action: 'run', unit: 'web@1.service' }, true],
  [{ role: 'operator:web@*', action: 'run', unit: 'db.service' }, false],
  [{ role: 'operator:web@*', action: 'run' }, false],
  [{ role: 'deployer:shop/', action: 'submit', application: 'shop' }, true],
  [{ role: 'deployer:shop/', action: 'submit', unit: 'shop.service' }, false],
  [{ role: 'agent:m1', action: 'manage' }, false],
  [{ role: ['nobody', 'admin'], action: 'submit' }, true],
  [{ role: 'admin:web', action: 'read' }, false],
])("fleet's rules allow %j: %s", (request, allowed) => {
  expect(checkFleetAccess(request).allowed).toBe(allowed)
})
