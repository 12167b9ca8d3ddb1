/** `fleetctl exec` and `fleetctl run` on a machine without systemd. */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { loadableUnit, type UnitSession, type UnitSessionRequest } from '@cluster/unit-manager'
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest'
import { openProcessSession } from '../src/process-session.ts'
import type { ProcessUnitManager } from '../src/process-unit-manager.ts'
import { readProcess } from '../src/service/process-table.ts'
import { createProcessWorld, type ProcessWorld } from './process-machine.ts'

let world: ProcessWorld
let directory: string
let units: ProcessUnitManager

beforeAll(async () => {
  world = await createProcessWorld()
  directory = await world.newDirectory()
  units = await world.open(directory)
  mkdirSync(join(directory, 'home'))
  writeFileSync(join(directory, 'password'), 'hunter2')
  const settings = `Environment=GREETING=%N\nWorkingDirectory=${directory}/home\nUMask=0027\nPassEnvironment=STORE_PASSWORD`
  const text = `[Service]\nExecStart=/bin/sleep 600\n${settings}\nLoadCredential=password:${directory}/password\n`
  for (const name of ['web', 'idle', 'stopping']) await units.load(`${name}.service`, loadableUnit(text))
  await units.load('box.service', loadableUnit('[Service]\nExecStart=/usr/bin/podman run --rm redis\n'))
  await units.reload()
  for (const name of ['web.service', 'stopping.service']) {
    await units.start(name)
    await vi.waitUntil(async () => (await units.list()).get(name)?.activeState === 'active', patiently)
  }
})

afterAll(() => world.close())

const patiently = { timeout: 60_000 }
const terminal = { name: 'vt100', rows: 11, columns: 77 }

/** Opens a session, and collects its output. */
async function open(command: readonly string[], request: Partial<UnitSessionRequest> = {}) {
  const closing = new AbortController()
  onTestFinished(() => closing.abort())
  const session = await openProcessSession(
    directory,
    units,
    { unit: 'web.service', mode: 'exec', command, ...request },
    closing.signal,
  )
  const seen = { stdout: '', stderr: '' }
  const read = async ({ output }: UnitSession) => {
    for await (const { stream, bytes } of output) seen[stream] += Buffer.from(bytes).toString()
  }
  const reading = read(session)
  return {
    ...session,
    close: () => closing.abort(),
    /** Waits for output that matches, and returns its first group. */
    async printed(pattern: RegExp) {
      await expect.poll(() => seen.stdout, patiently).toMatch(pattern)
      return pattern.exec(seen.stdout)?.[1]
    },
    result: () => reading.then(async () => ({ ...seen, code: await session.exitCode })),
  }
}

const shell = (script: string) => ['sh', '-c', script]

it.each([
  ['exec', 'web'],
  ['task', 'idle'],
] as const)("%s has the settings and secrets of %s, and none of this process's variables", async (mode, name) => {
  vi.stubEnv('STORE_PASSWORD', 'leaked')
  onTestFinished(() => void vi.unstubAllEnvs())
  const script =
    'echo $GREETING $PWD $(umask) $(cat $CREDENTIALS_DIRECTORY/password) $STORE_PASSWORD; echo oops >&2; exit 3'
  const session = await open(shell(script), { mode, unit: `${name}.service` })
  expect(await session.result()).toEqual({
    stdout: `${name} ${directory}/home 0027 hunter2\n`,
    stderr: 'oops\n',
    code: 3,
  })
})

it('passes a large input through, up to its end', async () => {
  const session = await open(['cat'])
  await session.write(Buffer.alloc(1 << 20, 'x'))
  session.endInput()
  expect((await session.result()).stdout.length).toBe(1 << 20)
})

it.each([undefined, terminal])('with the terminal %j, the command gets exactly its words', async (terminal) => {
  const session = await open(['printf', '[%s]', "it's", '$HOME', '', 'a  `b` \\'], { terminal })
  expect(await session.result()).toEqual({ stdout: "[it's][$HOME][][a  `b` \\]", stderr: '', code: 0 })
  expect((await (await open(['no-such-program'], { terminal })).result()).code).toBe(127)
})

it('a terminal has its type and its size, follows a resize, and Ctrl-C interrupts the command', async () => {
  const session = await open(shell('echo $TERM; while :; do stty size; sleep 0.05; done'), { terminal })
  await session.printed(/^vt100\r\n11 77\r\n/)
  session.resize({ rows: 30, columns: 100 })
  await session.printed(/30 100/)
  await session.write(Buffer.from('\x03'))
  expect((await session.result()).code).toBe(130)
})

it.each([undefined, terminal])('with the terminal %j, a signal reaches the command', async (terminal) => {
  const session = await open(shell('echo ready; exec sleep 600'), { terminal })
  await session.printed(/ready/)
  session.kill('SIGTERM')
  expect((await session.result()).code).toBe(143)
})

it.each([undefined, terminal])('with the terminal %j, no process outlives a closed session', async (terminal) => {
  const session = await open(shell(`env -i setsid sh -c 'echo $$.; exec sleep 600' & wait`), { terminal })
  const pid = Number(await session.printed(/(\d+)\./))
  session.close()
  await session.result()
  expect(readProcess(pid)).toBeUndefined()
})

it('a command that ignores SIGTERM and SIGHUP is killed when its session is closed', async () => {
  const session = await open(shell("trap '' TERM HUP; sleep 600 & echo $!.; wait"))
  const pid = Number(await session.printed(/(\d+)\./))
  session.close()
  await session.result()
  await expect.poll(() => readProcess(pid), patiently).toBeUndefined()
})

it.runIf(process.getuid?.() === 0).each([undefined, terminal])(
  "with the terminal %j, root runs the command as the unit's user",
  async (terminal) => {
    await units.load('other-user.service', loadableUnit('[Service]\nExecStart=/bin/true\nUser=65534\n'))
    const session = await open(['id', '-u'], { unit: 'other-user.service', mode: 'task', terminal })
    expect((await session.result()).stdout.trim()).toBe('65534')
  },
)

it('exec ends with its unit, and a task goes on', async () => {
  const [exec, task] = [
    await open(['cat'], { unit: 'stopping.service' }),
    await open(['cat'], { unit: 'stopping.service', mode: 'task' }),
  ]
  await units.stop('stopping.service')
  await expect(exec.result()).rejects.toThrow('stopped with stopping.service')
  task.endInput()
  expect((await task.result()).code).toBe(0)
})

it.each([
  ['idle.service', 'exec', 'does not run'],
  ['other.service', 'task', 'not a service'],
  ['box.service', 'task', 'needs a machine with systemd'],
] as const)('refuses %s for %s, and runs nothing', async (unit, mode, words) => {
  await expect(open(['touch', `${directory}/ran`], { unit, mode })).rejects.toThrow(words)
  expect(existsSync(`${directory}/ran`)).toBe(false)
})
