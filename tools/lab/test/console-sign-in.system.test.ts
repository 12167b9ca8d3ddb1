/** How a browser gets to the console: every way in which fleetctl reaches fleetd, and the life of a link. */
import { existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { freePort } from '@cluster/testing/support/free-port'
import type { Browser } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { killMachine, type LocalMachine, machineIdOf } from '../src/local-cluster.ts'
import {
  connectionIs,
  failedRequest,
  hasChromium,
  headline,
  type LiveCluster,
  launchChromium,
  openLiveCluster,
  openTab,
} from './live-console.ts'

describe.skipIf(!hasChromium)('fleetctl console (Debian package chromium)', () => {
  let live: LiveCluster
  let browser: Browser
  beforeAll(async () => {
    live = await openLiveCluster()
    browser = await launchChromium()
    await live.fleetctl('start hello.service')
  })
  afterAll(() => Promise.all([browser?.close(), live?.close()]))

  /** An environment in which a shell script stands in for a program. */
  function withProgram(name: string, script: string, env: Readonly<Record<string, string>>) {
    const folder = join(live.cluster.folder, `fake-${name}`)
    mkdirSync(folder, { recursive: true })
    writeFileSync(join(folder, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 })
    return { ...env, PATH: `${folder}:${env['PATH']}` }
  }

  const withSsh = () => {
    const sockets = Object.fromEntries(live.cluster.machines.map(({ address, socket }) => [address, socket]))
    const script = `exec '${process.execPath}' '${import.meta.dirname}/fake-ssh.mjs' "$@"`
    const { XDG_CONFIG_HOME: _, ...withoutLogin } = live.laptop
    return withProgram('ssh', script, { ...withoutLogin, SOCKETS_BY_HOST: JSON.stringify(sockets) })
  }

  const apiUrlOf = ({ storeUrl }: LocalMachine): string => storeUrl.replace(/\d+$/, (port) => String(Number(port) + 2))

  it('opens the browser on a private file, with a link of its own, and removes the file', async () => {
    const opened = join(live.cluster.folder, 'opened')
    const env = withProgram('xdg-open', `printf %s "$*" > ${opened}.new; mv ${opened}.new ${opened}`, {
      ...live.onNode1,
      DISPLAY: ':0',
    })
    const { link, interrupt } = await live.startConsole('console node2', env)
    await expect.poll(() => existsSync(opened)).toBe(true)
    const file = readFileSync(opened, 'utf8')
    expect(statSync(file).mode & 0o777).toBe(0o600)
    for (const page of [await openTab(browser, pathToFileURL(file).href), await openTab(browser, link)]) {
      await connectionIs(page, 'Live')
      expect(new URL(page.url()).hash).toBe(`#/machines/${machineIdOf(live.node2)}`)
      await page.goto('about:blank')
    }
    expect([await interrupt(), existsSync(file)]).toEqual([0, false])
  })

  it('goes on without a terminal, and opens no browser with --no-open', async () => {
    const opened = join(live.cluster.folder, 'not-opened')
    const env = withProgram('xdg-open', `touch ${opened}`, { ...live.onNode1, DISPLAY: ':0' })
    const { link, stdin, output } = await live.startConsole('console --no-open', env)
    stdin.end()
    await connectionIs(await openTab(browser, link), 'Live')
    expect([existsSync(opened), output.stdout]).toEqual([false, `${link}\n`])
  })

  it('ends the session of a link that comes twice; a new link works when it is pasted into that tab', async () => {
    const { link, pressEnter, output } = await live.startConsole('console hello')
    const page = await openTab(browser, link, failedRequest)
    await connectionIs(page, 'Live')
    await connectionIs(await openTab(browser, link, failedRequest), 'Not signed in')
    await connectionIs(page, 'Not signed in')
    await page.getByText('press Enter in the terminal').waitFor()
    expect(output.stderr).toContain('A link was used twice')
    await page.goto(await pressEnter())
    await connectionIs(page, 'Live')
    await headline(page, /^hello runs/)
    expect(page.url()).not.toContain('code=')
  })

  it('says so if its argument names nothing', () =>
    expect(live.startConsole('console node4')).rejects.toThrow('no unit node4.service, and there is no machine node4'))

  it('works with a token and with a certificate, and refuses a wrong token before it prints a link', async () => {
    const trust = live.node2.trustFolder
    // The join port asks for no client certificate.
    const endpoint = `https://${live.node2.address}:${await freePort(live.node2.address)}`
    await live.reboot(live.node2, { FLEET_LISTEN: `unix://${live.node2.socket},${endpoint}` })
    const tls = `--endpoint ${endpoint} --ca-file ${trust}/ca.crt`
    const tokenFile = join(live.cluster.folder, 'token')
    await live.fleetctl('auth grant tom viewer')
    writeFileSync(tokenFile, await live.fleetctl('auth token --yes tom'))
    for (const flags of [
      `--token-file ${tokenFile}`,
      `--cert-file ${trust}/machine.crt --key-file ${trust}/machine.key`,
    ]) {
      const { link } = await live.startConsole(`${tls} ${flags} console`, live.laptop)
      await connectionIs(await openTab(browser, link), 'Live')
    }
    writeFileSync(tokenFile, 'wrong')
    await expect(live.startConsole(`${tls} --token-file ${tokenFile} console`, live.laptop)).rejects.toThrow(
      'the token is not valid',
    )
  })

  it('opens a broken tunnel again at Enter, and the open tab goes on', async () => {
    const { link, pressEnter } = await live.startConsole(`--tunnel ${live.node2.address} console`, withSsh())
    const page = await openTab(browser, link, failedRequest)
    await connectionIs(page, 'Live')
    process.kill(Number(readFileSync(join(live.cluster.folder, 'ssh.pid'), 'utf8')))
    await connectionIs(page, 'No connection')
    await pressEnter()
    await connectionIs(page, 'Live')
  })

  it('with a login stays with its member when that is lost, and a new link leads to another', async () => {
    await live.logIn('ann', 'admin')
    const { link, pressEnter, output } = await live.startConsole('console', live.laptop)
    const page = await openTab(browser, link, failedRequest)
    await connectionIs(page, 'Live')
    const member =
      live.cluster.machines.find((one) => output.stderr.includes(`demo through ${one.name}, with all rights`)) ??
      expect.unreachable()
    await killMachine(member)
    await page.getByText(`fleetd cannot be reached at ${apiUrlOf(member)}`).waitFor()
    const next = await pressEnter()
    await connectionIs(await openTab(browser, next, failedRequest), 'Live')
    await connectionIs(page, 'No connection')
    await live.reboot(member)
  })

  it.each([
    [{ FLEET_AGENT_VIEW: 'slice' }, 'agent_view = slice'],
    [{ FLEET_CONSOLE: 'false', FLEET_DISABLE_ENGINE: 'true' }, 'console = false'],
  ])('on a fleetd with %j says why there is none, and names a member that has one', async (variables, reason) => {
    await live.reboot(live.node3, variables)
    const others = [live.node1, live.node2].map(machineIdOf)
    await expect.poll(async () => (await live.fleetctl('engine --full').catch(() => '')).slice(0, 32)).toBeOneOf(others)
    const said = await live.startConsole(`--endpoint unix://${live.node3.socket} console`).then(String, String)
    expect(said).toContain(reason)
    const { link } = await live.startConsole(/: fleetctl (--tunnel .*)/.exec(said)?.[1] ?? said, withSsh())
    await connectionIs(await openTab(browser, link), 'Live')
  })
})
