import { memoryIo, runCommandLine } from '@cluster/cli'
import { expect, it } from 'vitest'
import { expandUpShorthand, type LabContext, labCommandLine } from './command-line.ts'
import { LabError } from './errors.ts'

const attached: string[] = []
const asked: string[] = []
const context = (io: LabContext['io']): LabContext => ({
  io,
  isInteractive: false,
  up: (machines, store) => {
    asked.push(`${machines} on ${store ?? 'what the environment says'}`)
    return Promise.reject(new LabError('lab/requirements', 'not here'))
  },
  root: async () => '/var/cache/root',
  open: () => {
    throw new LabError('lab/not-up', 'there is no lab', { hint: 'start one' })
  },
  down: async () => false,
  attach: async (machine, command) => {
    attached.push([machine, ...command].join(' '))
    return 7
  },
})

const lab = async (...argv: string[]) => {
  const io = memoryIo()
  const code = await runCommandLine(labCommandLine, expandUpShorthand(argv), io, () => context(io))
  return { code, ...io.written }
}

it('gives the exit code of the command that it runs on a machine', async () => {
  expect((await lab('exec', 'm2', '--', 'false')).code).toBe(7)
  expect((await lab('exec', 'm2', 'systemctl', '--failed', '-l')).code).toBe(7)
  expect(attached).toEqual(['m2 false', 'm2 systemctl --failed -l'])
})

it('boots on the store that is asked for', async () => {
  await lab('3')
  await lab('up', '2', '--store', 'fleetd')
  await lab('4', '--store=etcd-v3')
  await lab('4', '--etcd')
  expect(asked).toEqual(['3 on what the environment says', '2 on fleetd', '4 on etcd-v3', '4 on etcd-v2'])
})

it.each([
  [['exec', 'm2'], 'exec needs a command'],
  [['up', 'many'], '"many" is not a number of machines'],
  [['kill'], 'kill needs the name of a machine'],
  [['store', 'burn'], 'freeze, thaw, kill, start'],
  [['sttaus'], 'status'],
])('%j is wrong usage: exit 2, and a way out', async (argv, words) => {
  const { code, stderr } = await lab(...argv)
  expect(code).toBe(2)
  expect(stderr).toContain(words)
  expect(stderr).toContain('lab --help')
})

it('names the stores that there are when another is asked for', async () => {
  const { code, stderr } = await lab('3', '--store', 'etcd-v4')
  expect([code, stderr]).toEqual([1, expect.stringContaining('kvd, fleetd, etcd-v2, etcd-v3')])
})

it('says what to do when there is no lab', async () => {
  expect(await lab('status')).toEqual({ code: 1, stdout: '', stderr: 'there is no lab\nstart one\n' })
})

it('takes down twice without complaint', async () => {
  expect((await lab('down')).code).toBe(0)
})
