import { expect, it } from 'vitest'
import { interpretSighup } from './process-host.ts'

const statOf = (terminal: number): string => `77 (a (strange) name) S 70 77 70 ${terminal} 77 4194304`
const ignoring = (signals: string): string => `Name:\tbash\nSigBlk:\t0000000000000001\nSigIgn:\t${signals}\n`
const nobody = '0000000000001000'

type Start = { readonly terminal: number; readonly _?: string; readonly signals?: string }

it.each<readonly [string, Start, string]>([
  ['in a terminal', { terminal: 34_816 }, 'terminal-closed'],
  ['as a service', { terminal: 0 }, 'reload'],
  ['behind nohup', { terminal: 34_816, _: '/usr/bin/nohup' }, 'nothing'],
  ['in a script behind nohup', { terminal: 34_816, signals: '0000000000001001' }, 'nothing'],
])('SIGHUP to a daemon that was started %s', (_, { terminal, signals = nobody, ...environment }, meaning) => {
  const files = new Map([
    ['self/stat', statOf(terminal)],
    ['70/status', ignoring(signals)],
  ])
  expect(interpretSighup(environment, (name) => files.get(name) ?? '')).toBe(meaning)
})

it('where there is no /proc everything is a service', () => expect(interpretSighup({}, () => '')).toBe('reload'))
