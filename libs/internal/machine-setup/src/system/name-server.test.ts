import { createManualClock } from '@cluster/testing'
import { expect, it, vi } from 'vitest'
import { createLocalHostProbe } from './local-probe.ts'
import { setUpNames, undoNames } from './name-server.ts'

vi.mock('node:fs', async (original) => ({ ...(await original<object>()), existsSync: () => true }))
vi.mock('./local-probe.ts', () => ({ createLocalHostProbe: vi.fn() }))

const usual = {
  servers: ['192.0.2.1'],
  hasResolved: false,
  isEnabled: false,
  answers: true,
  resolves: true,
  sockets: '',
}

/** `steps` lists the calls of the package's script. */
function createMachine(changes: Partial<typeof usual>) {
  const { servers, hasResolved, isEnabled, answers, resolves, sockets } = { ...usual, ...changes }
  const outputs: Readonly<Record<string, string>> = {
    'systemctl is-active systemd-resolved.service': hasResolved ? 'active' : 'inactive',
    'systemctl is-enabled fleet-dns.socket': isEnabled ? 'enabled' : 'disabled',
  }
  vi.mocked(createLocalHostProbe).mockReturnValue(
    Object({
      isRoot: true,
      run: async (...argv: string[]) => (argv[0] === 'ss' ? sockets : (outputs[argv.join(' ')] ?? '')),
      read: async (path: string) =>
        path === '/etc/resolv.conf' ? servers.map((server) => `nameserver ${server}\n`).join('') : undefined,
      askNameServer: async () => (answers ? { upstreams: [] } : undefined),
      addressesOf: async () => (resolves ? ['169.254.53.53'] : []),
    }),
  )
  const steps: string[] = []
  const runProgram = async ([program, ...words]: readonly string[]) => {
    if (program !== 'systemctl' || words.includes('enable')) steps.push(program === 'systemctl' ? 'enable' : `${words}`)
    return 0
  }
  const clock = { ...createManualClock(), sleep: async () => undefined }
  return { steps, host: { clock, runProgram, signal: AbortSignal.any([]), notify: () => undefined } }
}

const withResolved = { servers: ['127.0.0.53'], hasResolved: true }

it.each([
  ['leaves a resolv.conf that points at systemd-resolved', withResolved, 'auto', 'restore'],
  ['replaces it on request', withResolved, 'resolv-conf', 'switch'],
  [
    'replaces one that has other servers too',
    { ...withResolved, servers: ['127.0.0.53', '192.0.2.1'] },
    'auto',
    'switch',
  ],
  ['replaces one whose systemd-resolved does not run', { servers: ['127.0.0.53'] }, 'auto', 'switch'],
  ['replaces one without systemd-resolved', {}, 'auto', 'switch'],
] as const)('the set-up enables the name server, and %s', async (_, machine, method, step) => {
  const { host, steps } = createMachine(Object(machine))
  await setUpNames(host, method)
  expect(steps).toEqual(['enable', 'add-link', step])
})

it.each<[string, Partial<typeof usual>, readonly string[]]>([
  ['changes nothing if port 53 is taken', { sockets: 'udp UNCONN 0 0 0.0.0.0:53 *:*' }, []],
  ['points resolv.conf at no server that is silent', { answers: false }, ['enable', 'add-link', 'undo']],
  ['is undone if names do not resolve', { resolves: false }, ['enable', 'add-link', 'switch', 'undo']],
  ['keeps an earlier set-up', { answers: false, isEnabled: true, servers: ['169.254.53.53'] }, ['enable', 'add-link']],
])('a set-up that fails %s', async (_, machine, expected) => {
  const { host, steps } = createMachine(machine)
  await expect(setUpNames(host)).rejects.toThrow()
  expect(steps).toEqual(expected)
})

it("a failure of the script points to its output, not to the name server's journal", async () => {
  const runProgram = async (argv: readonly string[]) => Number(argv.includes('switch'))
  await expect(setUpNames({ ...createMachine({}).host, runProgram })).rejects.toMatchObject({
    hint: expect.stringContaining('output above'),
  })
})

it('an undo is refused if it would leave the machine without a name server', async () => {
  const { host, steps } = createMachine({ servers: ['169.254.53.53'] })
  await expect(undoNames(host)).rejects.toThrow('is gone')
  expect(steps).toEqual([])
})
