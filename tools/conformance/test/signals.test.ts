/** How kvd ends when it is asked to: in order, and by the signal that asked, as etcd does. */
import { spawn } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { kvdCommand } from '../src/server-process.ts'

const [program = '', ...first] = kvdCommand(resolve(import.meta.dirname, '../../..'))

let folder = ''
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'cluster-signals-'))
})
afterEach(() => rmSync(folder, { recursive: true, force: true }))

/** Starts a server, sends it these signals when it serves, and gives by which it ended and what its log says of them. */
async function endedBy(
  signals: readonly NodeJS.Signals[],
  calledAs = program,
): Promise<{ readonly by: unknown; readonly said: readonly string[] }> {
  const url = 'http://127.0.0.1:0'
  const flags = ['--data-dir', join(folder, 'data'), '--listen-client-urls', url, '--advertise-client-urls', url]
  const child = spawn(program, [...first, ...flags], {
    stdio: ['ignore', 'ignore', 'pipe'],
    // As shells name what they start.
    env: { ...process.env, _: calledAs },
  })
  const ended = new Promise((settle) => child.once('exit', (code, signal) => settle(signal ?? code)))
  let log = ''
  for await (const chunk of child.stderr) {
    const wasServing = log.includes('listening for client requests')
    log += String(chunk)
    if (!wasServing && log.includes('listening for client requests')) for (const signal of signals) child.kill(signal)
  }
  return { by: await ended, said: log.match(/osutil: .*/g) ?? [] }
}

it.each([
  ['SIGHUP', 'hangup'],
  ['SIGTERM', 'terminated'],
  ['SIGINT', 'interrupt'],
] as const)('%s ends it, in order and by that signal', async (signal, word) => {
  expect(await endedBy([signal])).toEqual({
    by: signal,
    said: [`osutil: received ${word} signal, shutting down...`],
  })
})

it('behind nohup a closed terminal is nothing to it', async () => {
  expect(await endedBy(['SIGHUP', 'SIGTERM'], '/usr/bin/nohup')).toMatchObject({ by: 'SIGTERM' })
})
