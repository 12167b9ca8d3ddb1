import { execFileSync, spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { expect, it, onTestFinished } from 'vitest'
import { sessionMarks, signalCommand } from './session-marks.ts'

const newMarks = () => sessionMarks(randomBytes(8).toString('hex'))

/** Resolves when the script has printed. `closed` resolves when no process holds its output any more. */
async function start(script: string) {
  const child = spawn('/bin/sh', ['-c', script], { stdio: ['ignore', 'pipe', 'ignore'] })
  onTestFinished(() => void child.kill('SIGKILL'))
  const closed = once(child, 'close')
  await once(child.stdout, 'data')
  return { child, closed }
}

const lasting = `sh -c 'echo up; exec sleep 60'`

it.each([
  ['an orphan without the variable, in a session of its own', `ulimit -m LIMIT; env -i setsid ${lasting} &`],
  ['a child without any mark', `exec env VARIABLE sh -c "env -i ${lasting}; true"`],
])('kills %s, and no process of another session', async (_, script) => {
  const [own, other] = [newMarks(), newMarks()]
  const bystander = await start(`ulimit -m ${other.rssLimitKib}; exec env ${other.variable} ${lasting}`)
  const { closed } = await start(script.replace('LIMIT', `${own.rssLimitKib}`).replace('VARIABLE', own.variable))
  const [shell = '', ...args] = signalCommand(own, 'KILL')
  execFileSync(shell, args)
  await closed
  bystander.child.kill('SIGTERM')
  expect(await bystander.closed).toEqual([null, 'SIGTERM'])
})
