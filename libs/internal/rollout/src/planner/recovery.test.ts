import { expect, it } from 'vitest'
import { createFakeCluster, group } from '../../test/fake-cluster.ts'

function clusterWith(version: string, ...lines: string[]) {
  const cluster = createFakeCluster()
  cluster.put('api', group('api', version, 'Recover=move', 'ReadyTimeoutSec=10', ...lines))
  return { ...cluster, stored: () => cluster.steps.get('api.service') }
}

it.each(['Recover=restart', 'Sticky=yes', 'Global=true'])('a failed unit with %s is restarted in place', (line) => {
  const { pass, stored } = clusterWith('dies', line)
  pass(3)
  expect(stored()?.steps).toMatchObject([{ kind: 'restart', machine: 'm1' }])
})

it('a unit that has failed on every machine stays on the last one', () => {
  const { pass, units } = clusterWith('dies')
  pass(30)
  expect(units.get('api.service')?.machine).toBe('m3')
  expect(new Set(pass(700))).toEqual(new Set(['start api dies']))
})

it('a new text begins with the shortest pause', () => {
  const { pass, put } = clusterWith('dies', 'Recover=restart')
  pass(100)
  put('api', group('api', 'dies-too', 'Recover=restart'))
  expect(pass(3)).toEqual(['start api dies-too', 'start api dies-too'])
})

it('the attempts are forgotten when the instance has been ready for ten minutes', () => {
  const { pass, sick, stored } = clusterWith('v1')
  sick.add('api.service')
  pass(15)
  sick.clear()
  pass(595)
  expect(stored()?.recoveries).toMatchObject([{ attempts: 1 }])
  pass(10)
  expect(stored()).toBeUndefined()
})

it('an instance that gets ready at the end of its pause is not restarted', () => {
  const { pass, sick } = clusterWith('v1', 'Recover=restart', 'MinReadySec=30')
  sick.add('api.service')
  expect(pass(27)).toHaveLength(2)
  sick.clear()
  expect(pass(60)).toEqual([])
})

it('failing instances are restarted together while another one serves', () => {
  const { put, pass } = createFakeCluster()
  put('web@1', group('web@', 'v1'))
  for (const name of ['web@2', 'web@3']) put(name, group('web@', 'bad', 'Recover=restart', 'ReadyTimeoutSec=10'))
  pass(1)
  expect(pass(12)).toEqual(['start web@2 bad', 'start web@3 bad'])
})

it('a skipped service is moved until a machine meets its condition', () => {
  const { pass, units, readyCount } = clusterWith('skipped-unless-m3', 'ReadyTimeoutSec=120')
  pass(20)
  expect([units.get('api.service')?.machine, readyCount('api')]).toEqual(['m3', 1])
})

it.each([
  ['bad', 'on-failure', 1],
  ['bad', 'restart', 2],
  ['dies', 'on-failure', 3],
])('a %s unit with data and Recover=%s is started %i times in 20 s', (version, mode, starts) =>
  expect(clusterWith(version, 'Sticky=yes', `Recover=${mode}`).pass(20)).toHaveLength(starts),
)

it('a living unit is not restarted if systemd would restart a unit with data with it', () => {
  const { pass, put } = clusterWith('bad', 'Recover=restart')
  put('db', group('db', 'bad', 'Recover=on-failure', 'MachineOf=api.service', '[Unit]\nRequires=api.service'))
  expect(pass(60)).toEqual(['start api bad', 'start db bad'])
})

it.each(['Recover=no', '[Service]\nType=oneshot'])('a failed unit with %j is not started again', (line) =>
  expect(clusterWith('dies', line).pass(20)).toEqual(['start api dies']),
)
