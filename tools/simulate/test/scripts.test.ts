/** What the simulated operator draws, and how its scripts are read and shrunk. Nothing here starts a cluster. */
import { readFileSync } from 'node:fs'
import { fleetctl } from '@cluster/fleetctl/command-line'
import { expect, it } from 'vitest'
import { drawnCommands, omittedCommands } from '../src/operator/draw-commands.ts'
import { drawScript } from '../src/operator/draw-script.ts'
import { parseScript } from '../src/operator/script.ts'
import { shrinkScript } from '../src/operator/shrink.ts'
import { promises } from '../src/oracle/promises.ts'

const drawnLines = Array.from({ length: 600 }, (_, seed) => drawScript(seed)).flat()

it('every command of fleetctl is drawn, or listed with a reason', async () => {
  const names: string[] = []
  for (const { name, load } of fleetctl.commands) {
    const command = await load()
    names.push(...('subcommands' in command ? command.subcommands.map((each) => `${name} ${each.name}`) : [name]))
  }
  expect([...Object.keys(drawnCommands), ...Object.values(omittedCommands).flat()].sort()).toEqual(names.sort())
})

it('the first seeds type every command that is said to be drawn', () => {
  const isTyped = (name: string): boolean => drawnLines.some((line) => line.includes(`fleetctl ${name}`))
  expect(Object.keys(drawnCommands).filter((name) => !isTyped(name))).toEqual([])
})

it('every drawn line is a step', () => {
  const parsed = parseScript([...new Set(drawnLines)])
  expect(parsed.ok || parsed.error).toBe(true)
})

it('a command can have input, a timeout and quotes, and run in the background', () => {
  const step = { kind: 'fleetctl', argv: ['stop', 'a *'], stdin: 'x', timeoutSeconds: 0.5, isBackground: true }
  expect(parseScript(["echo x | timeout 0.5 fleetctl stop 'a *' &"])).toEqual({ ok: true, value: [step] })
})

it.each(['sleep long', 'power-off', 'cut node1', 'write a.service Port', 'fleetctl', 'ls'])(
  '"%s" is not a step',
  (line) => expect(parseScript(['check', line])).toEqual({ ok: false, error: line }),
)

it('shrinking keeps only the lines, settings and flags that the failure needs', async () => {
  const script = [
    'sleep 1',
    'write a.service Port=80 hang=1',
    'check',
    'timeout 3 fleetctl restart --force a &',
    'settle',
  ]
  const findFailure = async (lines: readonly string[]) =>
    /hang=1.*restart/s.test(lines.join('\n')) ? lines.findIndex((line) => line.includes('restart')) : undefined
  expect(await shrinkScript(script, findFailure)).toEqual(['write a.service hang=1', 'fleetctl restart a'])
})

it.each(Object.entries(promises))('the README lists the promise %s', (name, text) =>
  expect(readFileSync(new URL('../README.md', import.meta.url), 'utf8')).toContain(`| \`${name}\` | ${text} |`),
)
