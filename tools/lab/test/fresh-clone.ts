/**
 * A small stand-in for a fresh clone, in which tests type `npm start`. It has the real manifests and bootstrap scripts,
 * and nothing built. Its nx copies the requested projects from this repository's build, which takes no time and leaves
 * that build alone while other tests use it.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, onTestFinished } from 'vitest'
import { runCommand, runOrThrow } from '../src/command.ts'
import { clusterMark } from '../src/local-cluster.ts'
import { killMarked } from '../src/marked-processes.ts'
import { repositoryFolder } from '../src/repository.ts'
import { until } from '../src/until.ts'

export const isRoot = process.geteuid?.() === 0
export const nobody = 65_534

/** The words that run a command without root. */
export const asUser = isRoot ? ['setpriv', `--reuid=${nobody}`, `--regid=${nobody}`, '--clear-groups'] : []

const nx = `
const { cpSync, existsSync } = require('node:fs')
for (const name of process.argv.at(-1).replaceAll('@cluster/', '').split(','))
  for (const dist of ['apps', 'libs', 'tools'].map((group) => group + '/' + name + '/dist'))
    if (existsSync('../built/' + dist) && !existsSync(dist)) cpSync('../built/' + dist, dist, { recursive: true })
`

/** Makes a clone that belongs to the user of `asUser`, and whose nx can build these folders. */
export async function createFreshClone(buildable: readonly string[]) {
  const top = mkdtempSync(join(tmpdir(), 'clone-'))
  const [folder, temporary] = [join(top, 'cluster'), join(top, 'tmp')]
  onTestFinished(async () => {
    await killMarked(['TMPDIR', temporary])
    // Units do not inherit TMPDIR.
    for (const name of readdirSync(temporary)) await killMarked(clusterMark(join(temporary, name)))
    rmSync(top, { recursive: true })
  })
  const copy = (path: string, to: string) => cpSync(join(repositoryFolder, path), join(to, path), { recursive: true })
  for (const path of ['tmp', 'cluster/libs/internal', 'cluster/node_modules/.bin', 'cluster/node_modules/@cluster'])
    mkdirSync(join(top, path), { recursive: true })
  for (const path of [
    'package.json',
    'tools/bootstrap',
    'examples',
    'apps/fleetd/package.json',
    'apps/flanneld/package.json',
  ])
    copy(path, folder)
  for (const project of buildable) {
    copy(`${project}/package.json`, folder)
    symlinkSync(`../../${project}`, join(folder, 'node_modules/@cluster', project.split('/')[1] ?? ''))
    // A program is a bundle. A library is linked, because it imports the packages that are installed here.
    if (!project.startsWith('libs/')) copy(`${project}/dist`, join(top, 'built'))
    else {
      mkdirSync(join(top, 'built', project), { recursive: true })
      symlinkSync(join(repositoryFolder, project, 'dist'), join(top, 'built', project, 'dist'))
    }
  }
  writeFileSync(join(folder, 'node_modules/.bin/nx'), nx)
  for (const lock of ['package-lock.json', 'node_modules/.package-lock.json']) writeFileSync(join(folder, lock), '{}')
  mkdirSync(join(top, 'bin'))
  // The tests of flanneld are root already, and sudo may not be installed.
  writeFileSync(join(top, 'bin/sudo'), '#!/bin/sh\nexec "$@"\n', { mode: 0o755 })
  chmodSync(top, 0o755)
  if (isRoot) await runOrThrow('chown', ['-hR', `${nobody}:${nobody}`, top])
  const env = {
    PATH: `${top}/bin:${dirname(process.execPath)}:${process.env['PATH']}`,
    HOME: top,
    TMPDIR: temporary,
    npm_config_update_notifier: 'false',
  }

  /** Types commands, and waits for their end. `prefix` chooses the user or the namespace. */
  function type(commands: string, prefix: readonly string[] = asUser) {
    const [file = '', ...args] = [...prefix, 'sh', '-ec', `cd "$0"\n${commands}`, folder]
    return runCommand(file, args, { env })
  }

  /** Types a command that stays in the foreground, and waits until it has printed `awaited`. */
  async function start(command: string, awaited: string, prefix: readonly string[] = asUser) {
    const [file = '', ...args] = [...prefix, 'bash', '-c', `cd "$0" && exec ${command}`, folder]
    const child = spawn(file, args, { env, detached: true, stdio: ['ignore', 'pipe', 'pipe'] })
    // The pipes close when the last process of the command has ended.
    const closed = once(child, 'close')
    let printed = ''
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding('utf8').on('data', (text) => {
        printed += text
      })
    }
    await until(() => printed, { what: awaited, is: (text) => text.includes(awaited) || child.exitCode !== null })
    expect(printed).toContain(awaited)
    return {
      printed: () => printed,
      /** The line that the command has printed for a second terminal. */
      pasted: /In another terminal:\s+(\. .*)/.exec(printed)?.[1] ?? 'false',
      /** Signals only npm, as a supervisor or a script does. */
      async terminate(): Promise<void> {
        child.kill('SIGTERM')
        await closed
      },
      /** Signals the whole process group, as a terminal does. */
      async pressCtrlC(): Promise<void> {
        process.kill(-(child.pid ?? expect.unreachable()), 'SIGINT')
        await closed
      },
    }
  }

  return { folder, temporary, type, start, has: (path: string) => existsSync(join(folder, path)) }
}
