/** `HealthCheck=exec` with a real shell. The test starts that shell in place of systemd. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { createExecProber } from './exec-probes.ts'

/** @param settings the D-Bus properties that the checked unit has and its companion lacks */
function openProber(settings: Readonly<Record<string, unknown>> = {}) {
  const root = mkdtempSync(join(tmpdir(), 'exec-probes-'))
  const folder = join(root, 'checks')
  const run = new AbortController()
  const [links, fragment, dropIn] = [join(root, 'system'), join(root, 'db.service'), join(root, 'a.conf')]
  mkdirSync(links)
  writeFileSync(fragment, '[Service]\nUser=db\nProtectHome=no\n[X-Fleet]\nPort=auto')
  writeFileSync(dropIn, '[Service]\nProtectHome=yes')
  const companion = { text: '' }
  const exits: Promise<unknown>[] = []
  onTestFinished(async () => {
    run.abort()
    await Promise.all(exits)
    rmSync(root, { recursive: true })
  })
  const nothing = async () => undefined
  const variantsAt = (path: string) => {
    const properties = { FragmentPath: fragment, DropInPaths: [dropIn], ...(!path.includes('health') && settings) }
    return Object.fromEntries(Object.entries(properties).map(([key, value]) => [key, { value }]))
  }
  const prober = createExecProber(folder, {
    connection: () => ({ isOpen: () => true, close: nothing, call: async ({ path }) => [variantsAt(path)] }),
    async call({ member, body = [] }) {
      if (member !== 'StartUnit') return []
      companion.text = readFileSync(join(links, String(body[0])), 'utf8')
      const socket = connect(/StandardInput=file:(.*)/.exec(companion.text)?.[1] ?? '')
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
    folders: () => [join(root, 'transient'), links],
  })
  const probe = (command: string, timeoutMs = 60_000) =>
    prober({ kind: 'exec', unit: 'db.service', command, timeoutMs }, run.signal)
  return { probe, companion, folder, links, exits }
}

it('a failure has the whole last line, however many reads it takes', async () => {
  expect(await openProber().probe('printf start%0200000d 0; exit 1')).toContain(': start000')
})

it('only the exit status 0 passes, and a failure has the last line of the output', async () => {
  const { probe } = openProber()
  expect(await probe("test 'a b' = 'a b'")).toBeUndefined()
  expect(await probe('echo one; echo two; exit 1')).toBe('the check exited with status 1: two')
})

it("a check has the unit's settings, then those of its drop-ins, and its namespaces", async () => {
  const { probe, companion } = openProber()
  await probe('true')
  expect(companion.text).toContain('\nUser=db\nProtectHome=no\nProtectHome=yes\n')
  expect(companion.text).toContain('\nJoinsNamespaceOf=db.service\n')
})

it.each([{ NoNewPrivileges: true }, { DropInPaths: ['/nonexistent'] }])(
  'a check that cannot inherit %j does not start, and leaves no file, also none of an earlier process',
  async (settings) => {
    const { probe, exits, folder, links } = openProber(settings)
    mkdirSync(folder)
    for (const place of [folder, links]) writeFileSync(join(place, 'fleet-health-old.service'), '')
    await expect(probe('true')).rejects.toMatchObject({ code: 'systemd/refused' })
    expect([...exits, ...readdirSync(folder), ...readdirSync(links)]).toEqual([])
  },
)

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
