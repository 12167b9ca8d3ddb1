/** `login`, `logout` and `context` against real daemons over TLS. */

import { chmodSync, existsSync, readFileSync, renameSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { connectFleetOps } from '@cluster/fleet-ops'
import { readContexts, updateContexts } from '@cluster/fleet-ops/internal/node'
import { createAuthority } from '@cluster/pki'
import { describe, expect, it } from 'vitest'
import { createLaptop, openRemoteCluster, type Port } from './remote-cluster.ts'
import { expectNoChangeUnconfirmed } from './unconfirmed.ts'

/**
 * Lets no virtual time pass. Otherwise every head start would end before a real reply arrives, and each command would
 * check the health of all members again and again.
 */
const standStill = (): Promise<void> => new Promise(() => undefined)

async function openLoggedIn(role = 'admin') {
  const remote = await openRemoteCluster()
  let isWaiting = false
  const laptop = createLaptop((ms) => (isWaiting ? remote.passTime(ms) : standStill()))
  const line = await remote.loginLine('ann', '--role', role)
  const login = await laptop.run('login', { stdin: line })
  const saved = () => readContexts(laptop.path).contexts[0]
  const preferred = (): Port =>
    remote.state.ports.find(({ url }) => url === saved()?.members[0]?.url) ?? remote.ports[0]
  laptop.files.set('web.service', '[Service]\nExecStart=/bin/sleep infinity\n')
  /** Starts a unit and waits for it. Time passes only during this command. */
  async function startWeb() {
    isWaiting = true
    const outcome = await laptop.run('start web.service')
    isWaiting = false
    return outcome
  }
  return { ...remote, ...laptop, line, login, saved, preferred, startWeb }
}

const works = { exit: 0, stderr: expect.not.stringContaining('Error') }
const failsWith = (text: string) => ({ exit: 1, stderr: expect.stringContaining(text) })

describe('login', () => {
  it('sets up a computer from one line, in a file that only its owner can read', async () => {
    const { line, login, run, path, onMember, saved, startWeb } = await openLoggedIn()
    expect(line).toMatch(/^echo '[^']+' \| fleetctl login\n$/)
    expect(login).toMatchObject({
      exit: 0,
      stdout: 'Logged in to a cluster of 3 members as ann (admin). The current context is ann@127.0.0.1.\n',
    })
    expect([path, dirname(path)].map((one) => statSync(one).mode & 0o777)).toEqual([0o600, 0o700])
    expect(await startWeb()).toMatchObject(works)
    expect((await onMember('auth', 'list')).stdout).toBe('ann\tadmin\thas 1 login\n')
    expect(line).not.toContain(saved()?.token)
    chmodSync(path, 0o644)
    expect((await run('engine')).stderr).toContain(`chmod 600 ${path}`)
  })

  it('is also the default of a program, whose roles it limits', async () => {
    const { path, saved } = await openLoggedIn('viewer')
    const env = { XDG_CONFIG_HOME: dirname(dirname(path)) }
    await using ops = await connectFleetOps({ env })
    expect(await ops.listApplications()).toEqual([])
    await expect(ops.createSecretKey()).rejects.toMatchObject({ code: 'fleet-ops/unauthorized' })

    const { members = [], token, authorities = '' } = saved() ?? {}
    const caFile = join(dirname(path), 'ca.crt')
    writeFileSync(caFile, authorities)
    await using byToken = await connectFleetOps({ env: {}, endpoint: members.map(({ url }) => url), token, caFile })
    expect(await byToken.listApplications()).toEqual([])
  })

  it('makes a new user a viewer, and the role holds without "auth on"', async () => {
    const { loginLine, onMember } = await openRemoteCluster()
    const { run } = createLaptop(standStill)
    await run('login', { stdin: await loginLine('bob') })
    expect(await run('list-machines')).toMatchObject(works)
    expect(await run('auth login-line bob --role admin')).toMatchObject(failsWith('user bob may not manage'))
    expect((await onMember('auth', 'can-i', 'bob', 'stop', 'web')).exit).toBe(1)
  })

  it('is listed with its address, and ends by its ID', async () => {
    const { run, onMember } = await openLoggedIn()
    const { stdout } = await run('auth credentials ann --no-legend')
    expect(stdout).toMatch(/^\w{12}\s+ann\s+login\s.* from 127.0.0.1\s/)
    const id = stdout.slice(0, 12)
    expect((await onMember('auth', 'end', '--yes', id)).stdout).toBe(`The login ${id} of ann has ended.\n`)
    expect(await run('engine')).toMatchObject(failsWith('no longer accepts'))
    expect(await onMember('auth', 'end', '--yes', id)).toMatchObject(failsWith('there is no credential'))
  })

  it('has a line that is valid for an hour by default', async () => {
    const { onMember } = await openRemoteCluster()
    expect((await onMember('auth', 'login-line', 'ann')).stderr).toContain('within 60 minutes')
  })

  it('refuses a line that was used, and saves nothing', async () => {
    const { line } = await openLoggedIn()
    const { run, path } = createLaptop(standStill)
    expect(await run('login', { stdin: line })).toMatchObject(failsWith('was used already\nan admin prints a new line'))
    expect(readContexts(path).contexts).toEqual([])
  })

  it.each([
    ['another CA', false, 'is not the cluster of this login line'],
    ["a copy of the cluster's CA certificate", true, 'no TLS with'],
  ])('sends nothing to a server that presents %s', async (_, showsCopy, message) => {
    const { loginLine, reissue, authority, state } = await openRemoteCluster()
    const line = await loginLine('ann')
    const impostor = await createAuthority({ subject: 'cluster a' })
    await reissue(impostor, showsCopy ? authority : impostor)
    expect((await createLaptop(standStill).run('login', { stdin: line })).stderr).toContain(message)
    expect(state.ports.flatMap(({ requests }) => requests)).toEqual([])
  })

  it('works while the first member is down', async () => {
    const { loginLine, ports } = await openRemoteCluster()
    const line = await loginLine('ann')
    await ports[0].close()
    expect(await createLaptop(standStill).run('login', { stdin: line })).toMatchObject(works)
  })

  it('does not spend the line if it cannot save the result', async () => {
    const { loginLine } = await openRemoteCluster()
    const { run, directory } = createLaptop(standStill)
    const stdin = await loginLine('ann')
    writeFileSync(join(directory, 'file'), '')
    const env = { XDG_CONFIG_HOME: join(directory, 'file') }
    expect(await run('login', { stdin, env })).toMatchObject(failsWith('cannot be written'))
    expect(await run('login', { stdin })).toMatchObject(works)
  })

  it('never prints a login code or a token, also with --debug or for wrong input', async () => {
    const { loginLine, run, saved, path } = await openLoggedIn()
    const stdin = await loginLine('ann')
    const [, token = '', code = ''] = /'(.*\.(.*))'/.exec(stdin) ?? []
    const outcomes = [
      await run(`login ${token}`),
      await run('login', { stdin: token.slice(0, -1) }),
      await run('--debug login', { stdin }),
      await run('--debug list-units'),
      await run('context list --output json'),
    ]
    const secrets = [code.slice(0, -1), saved()?.token ?? '']
    writeFileSync(path, readFileSync(path, 'utf8').replace('"token": "', '"token": '))
    outcomes.push(await run('list-units'))
    expect(outcomes.map(({ exit }) => exit)).toEqual([2, 1, 0, 0, 0, 1])
    expect(outcomes[3]?.stderr).toMatch(/DEBUG fleetctl: GET https:\S+\/fleet\/v1\/state 200/)
    for (const secret of secrets) expect(JSON.stringify(outcomes)).not.toContain(secret)
  })

  it('replaces an earlier login to the same cluster, and ends it', async () => {
    const { loginLine, run, path, onMember } = await openLoggedIn()
    expect((await run('login', { stdin: await loginLine('ann') })).stderr).toBe('Replaced the context ann@127.0.0.1.\n')
    expect(readContexts(path).contexts).toHaveLength(1)
    expect((await onMember('auth', 'list')).stdout).toBe('ann\tadmin\thas 1 login\n')
  })
})

describe('a context', () => {
  it.each<[string, (port: Port) => unknown]>([
    ['is dead', (port) => port.close()],
    ['hangs', (port) => Object.assign(port, { intercept: () => new Promise(() => undefined) })],
    ['answers 503', (port) => Object.assign(port, { intercept: () => ({ status: 503 }) })],
  ])('fails over from a member that %s, and remembers the next one', async (_, fail) => {
    const { startWeb, preferred } = await openLoggedIn()
    const before = preferred()
    await fail(before)
    expect(await startWeb()).toMatchObject(works)
    expect(preferred()).not.toBe(before)
  })

  it('finishes a wait on another member', async () => {
    const { startWeb, preferred, cluster } = await openLoggedIn()
    const port = preferred()
    port.intercept = ({ path }) => void (path.endsWith('/state') && port.close())
    expect(await startWeb()).toMatchObject(works)
    expect([preferred() === port, cluster.runsOn('web.service').length]).toEqual([false, 1])
  })

  it('follows the members to new addresses, one at a time', async () => {
    const { run, state, listen, authority, saved } = await openLoggedIn()
    for (const [index, { close }] of state.ports.entries()) {
      await close()
      state.ports[index] = await listen(index, authority)
      expect(await run('engine')).toMatchObject(works)
    }
    expect(
      saved()
        ?.members.map(({ url }) => url)
        .sort(),
    ).toEqual(state.ports.map(({ url }) => url).sort())
  })

  it('finds a cluster whose addresses have all changed with --endpoint', async () => {
    const { run, state, listen, authority, ports } = await openLoggedIn()
    await Promise.all(ports.map(({ close }) => close()))
    state.ports = [await listen(0, authority)]
    const { stderr } = await run('engine')
    for (const { url } of ports) expect(stderr).toContain(`  ${url} refused the connection\n`)
    expect(await run(`--context ann@127.0.0.1 --endpoint ${state.ports[0]?.url} engine`)).toMatchObject(works)
    expect(await run('engine')).toMatchObject(works)
  })

  it('sends nothing to a member that it knows to be revoked', async () => {
    const { run, state, ports, preferred } = await openLoggedIn()
    const stolen = preferred() === ports[0] ? ports[1] : ports[0]
    state.revoked.push(stolen.serial)
    await run('engine')
    await Promise.all(ports.map((port) => port !== stolen && port.close()))
    stolen.requests.length = 0
    expect(await run('engine')).toMatchObject(failsWith('revoked'))
    expect(stolen.requests).toEqual([])
  })

  it('follows a rotation of the CA, and then refuses the old one', async () => {
    const { run, state, reissue, authority } = await openLoggedIn()
    const next = await createAuthority({ subject: 'cluster a, 2' })
    state.authorities = [authority, next]
    await run('engine')
    await reissue(next)
    state.authorities = [next]
    expect(await run('engine')).toMatchObject(works)
    await reissue(authority)
    expect((await run('engine')).exit).toBe(1)
    expect(state.ports.flatMap(({ requests }) => requests)).toEqual([])
  })

  it('that has missed a whole rotation says how to log in again, and that works', async () => {
    const { run, state, reissue, onMember, path, startWeb } = await openLoggedIn()
    const next = await createAuthority({ subject: 'cluster a, 2' })
    state.authorities = [next]
    await reissue(next)
    const { stderr } = await run('list-units')
    expect(stderr).toContain('certificate authority that this computer does not know')
    const remedy = /"fleetctl (auth [^"]+)"/.exec(stderr)?.[1] ?? ''
    expect(await run('login', { stdin: (await onMember(...remedy.split(' '))).stdout })).toMatchObject(works)
    expect(await startWeb()).toMatchObject(works)
    expect(readContexts(path).contexts).toHaveLength(1)
  })

  it('of a removed user says how to log in again, and can be logged out', async () => {
    const { run, onMember } = await openLoggedIn()
    await onMember('auth', 'revoke', '--yes', 'ann')
    expect(await run('list-units')).toMatchObject(failsWith('no longer accepts this login of ann\nto log in again'))
    expect(await run('logout')).toMatchObject(works)
  })

  it('is checked member by member by doctor', async () => {
    const { run, ports } = await openLoggedIn()
    await ports[1].close()
    const { exit, stdout } = await run('--context ann@127.0.0.1 doctor --output json')
    expect([
      exit,
      JSON.parse(stdout)
        .map(({ state }: { state: string }) => state)
        .sort(),
    ]).toEqual([1, ['error', 'good', 'good']])
  })
})

describe('logout', () => {
  it('makes copies of the token useless', async () => {
    const { run, path } = await openLoggedIn()
    const copy = readFileSync(path)
    expect((await run('logout')).stdout).toBe('Logged out, and deleted the context ann@127.0.0.1.\n')
    expect(readContexts(path)).toMatchObject({ contexts: [] })
    writeFileSync(path, copy)
    expect(await run('engine')).toMatchObject(failsWith('no longer accepts'))
  })

  it('keeps the context if the cluster cannot be told, and names the command that deletes it', async () => {
    const { run, ports, saved } = await openLoggedIn()
    await Promise.all(ports.map(({ close }) => close()))
    const { exit, stderr } = await run('logout')
    expect([exit, saved()?.user]).toEqual([1, 'ann'])
    await run(/anyway: fleetctl (.*)/.exec(stderr)?.[1] ?? '', { answer: 'y' })
    expect(saved()).toBeUndefined()
  })
})

describe('the cluster of a command', () => {
  it('is chosen by flags, then by variables, then by the current context', async () => {
    const { run, ports } = await openLoggedIn()
    const other = await openRemoteCluster('b')
    await run('login', { stdin: await other.loginLine('ann') })
    const [a, b, socket] = ['ann@127.0.0.1', 'ann@127.0.0.1-2', 'unix:///nonexistent/fleet.sock']
    const clusterOf = async (flags: string, env = {}) => {
      const { stdout, stderr } = await run(`${flags} --debug list-machines --no-legend`.trim(), { env })
      return /GET unix:/.test(stderr) ? 'socket' : stdout[0]
    }
    expect((await run('context list --output plain')).stdout).toMatch(
      new RegExp(`^local\t-.*\n${a}\t-\tann\t.*\n${b}\t\\*`),
    )
    expect([
      await clusterOf(''),
      await clusterOf(`--context ${a}`),
      await clusterOf('', { FLEETCTL_CONTEXT: a }),
      await clusterOf(`--context ${a}`, { FLEETCTL_ENDPOINT: socket }),
      await clusterOf(`--endpoint ${socket}`, { FLEETCTL_CONTEXT: a }),
      await clusterOf('', { FLEETCTL_ENDPOINT: socket }),
      await clusterOf('--endpoint unix:///var/run/fleet.sock'),
      await clusterOf('--context local'),
      await clusterOf('', { INVOCATION_ID: '1' }),
    ]).toEqual(['b', 'a', 'a', 'a', 'socket', 'socket', 'socket', 'socket', 'socket'])
    await run(`context use ${a}`)
    expect(await clusterOf('')).toBe('a')
    expect(await run('context use nosuch')).toMatchObject(failsWith('there is no context "nosuch"'))
    expect(await run('--token-file /dev/null engine')).toMatchObject(failsWith('does not go with the context'))
    expect(await run(`--context ${a} --endpoint ${ports[0].url.replace('https', 'http')} engine`)).toMatchObject(
      failsWith('only over https'),
    )
    await expectNoChangeUnconfirmed(`context delete ${a}`, run, () => run('context list'))
    await run(`context delete --yes ${a}`)
    expect(await clusterOf('')).toBe('socket')
  })

  it('can be a list of https endpoints, between which the command fails over', async () => {
    const { ports, authority, onMember } = await openRemoteCluster()
    const { run, directory } = createLaptop(standStill)
    await onMember('auth', 'grant', 'ci', 'viewer')
    writeFileSync(join(directory, 'token'), (await onMember('auth', 'token', 'ci')).stdout)
    writeFileSync(join(directory, 'ca'), authority.certificate.pem)
    await ports[0].close()
    ports[1].intercept = () => ({ status: 503 })
    const flags = `--endpoint ${ports.map(({ url }) => url).join()} --ca-file ${directory}/ca --token-file ${directory}/token`
    expect(await run(`${flags} engine`)).toMatchObject({ exit: 0, stderr: '' })
  })
})

describe('the file of contexts', () => {
  it('loses no change of concurrent commands', async () => {
    const { path, saved } = await openLoggedIn()
    const add = (name: string) =>
      updateContexts(path, (file) => ({
        ...file,
        contexts: [...file.contexts, ...file.contexts.slice(0, 1).map((one) => ({ ...one, name }))],
      }))
    await Promise.all(['x', 'y', 'z'].map(add))
    expect(
      readContexts(path)
        .contexts.map(({ name }) => name)
        .sort(),
    ).toEqual([saved()?.name, 'x', 'y', 'z'])
  })

  it.each(['', '{"version":2,"contexts":[]}', '{"version":1,"contexts":[{"name":"a"}]}'])(
    'is not overwritten if it is %j, and the remedy works',
    async (text) => {
      const { run, path, loginLine } = await openLoggedIn()
      writeFileSync(path, text)
      const stdin = await loginLine('ann')
      const [, from = '', to = ''] = /mv (\S+) (\S+)/.exec((await run('login', { stdin })).stderr) ?? []
      expect(readFileSync(path, 'utf8')).toBe(text)
      renameSync(from, to)
      expect([(await run('login', { stdin })).exit, existsSync(path)]).toEqual([0, true])
    },
  )
})
