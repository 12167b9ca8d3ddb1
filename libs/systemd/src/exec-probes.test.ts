/** `HealthCheck=exec` with a real shell. The test starts that shell in place of systemd. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, statSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { createExecProber } from './exec-probes.ts'
import { dbusArrayItems, variantValue } from './systemd-bus.ts'

/** @param settings the D-Bus properties of the checked unit */
function openProber(settings: Readonly<Record<string, unknown>> = {}) {
  const root = mkdtempSync(join(tmpdir(), 'exec-probes-'))
  const folder = join(root, 'checks')
  const run = new AbortController()
  const companion: Record<string, unknown> = {}
  const exits: Promise<unknown>[] = []
  onTestFinished(async () => {
    run.abort()
    await Promise.all(exits)
    rmSync(root, { recursive: true })
  })
  const nothing = async () => undefined
  const variants = Object.fromEntries(Object.entries(settings).map(([key, value]) => [key, { value }]))
  const prober = createExecProber(folder, {
    connection: () => ({ isOpen: () => true, close: nothing, call: async () => [variants] }),
    async call({ body = [] }) {
      for (const [key, value] of dbusArrayItems(body[2]).map(dbusArrayItems))
        companion[String(key)] = variantValue(value)
      const socket = connect(String(companion['StandardInputFile']))
      await once(socket, 'connect')
      exits.push(
        once(spawn('/bin/sh', ['-c', 'COMPANION_PID=$$ exec /bin/sh'], { stdio: [socket, socket, socket] }), 'exit'),
      )
      socket.destroy()
      return []
    },
    open: nothing,
    close: nothing,
    isUp: () => true,
    folders: () => [],
  })
  const probe = (command: string, timeoutMs = 60_000) =>
    prober({ kind: 'exec', unit: 'db.service', command, timeoutMs }, run.signal)
  return { probe, companion, folder, exits }
}

it('a failure has the whole last line, however many reads it takes', async () => {
  expect(await openProber().probe('printf start%0200000d 0; exit 1')).toContain(': start000')
})

it('only the exit status 0 passes, and a failure has the last line of the output', async () => {
  const { probe } = openProber()
  expect(await probe("test 'a b' = 'a b'")).toBeUndefined()
  expect(await probe('echo one; echo two; exit 1')).toBe('the check exited with status 1: two')
})

it("a check has the unit's user, environment and private /tmp", async () => {
  const settings = {
    User: 'db',
    Group: 'data',
    DynamicUser: true,
    SupplementaryGroups: ['disk'],
    NoNewPrivileges: true,
    Environment: ['PORT=20000'],
    EnvironmentFiles: [['/etc/db', false]],
    WorkingDirectory: '/srv',
    PrivateTmp: true,
  }
  const { probe, companion } = openProber(settings)
  await probe('true')
  expect(companion).toMatchObject({ ...settings, JoinsNamespaceOf: ['db.service'] })
})

it('other users cannot reach the socket of a check', async () => {
  const { probe, folder } = openProber()
  await probe('true')
  expect(statSync(folder).mode & 0o777).toBe(0o700)
})

it('a check that hangs fails and is killed, and the next one can pass', async () => {
  const { probe, exits } = openProber()
  expect(await probe('trap "" TERM; sleep 300', 10)).toBe('the check was killed after 0.01 s')
  await Promise.all(exits)
  expect(await probe('true')).toBeUndefined()
})

it('a check whose shell dies fails', async () => {
  expect(await openProber().probe('kill -9 $COMPANION_PID')).toContain('cannot be run')
})
