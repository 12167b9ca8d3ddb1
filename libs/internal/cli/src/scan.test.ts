import { expect, it } from 'vitest'
import { goSyntax, scanArguments } from './scan.ts'

const flags: Readonly<Record<string, { isSwitch: boolean }>> = {
  debug: { isSwitch: true },
  name: { isSwitch: false },
  v: { isSwitch: false },
}

const scan = (argv: readonly string[]): readonly string[] =>
  [...scanArguments(argv, (name) => flags[name], goSyntax)].map((token) => {
    if (token.kind === 'flag') return `${token.name}=${token.text}`
    if (token.kind === 'operand') return `<${token.text}>`
    return token.kind === 'terminator' ? token.kind : `${token.kind} ${token.typed}`
  })

it.each([
  [[], []],
  [
    ['-name', 'a', '--name=b=c', '-name='],
    ['name=a', 'name=b=c', 'name='],
  ],
  [
    ['--debug', 'false', '-debug=F'],
    ['debug=true', '<false>', '<-debug=F>'],
  ],
  [
    ['--name', '--debug', '-v', '-5'],
    ['name=--debug', 'v=-5'],
  ],
  [
    ['--debug', '--', '--name'],
    ['debug=true', 'terminator', '<--name>'],
  ],
  [
    ['x', '--'],
    ['<x>', '<-->'],
  ],
  [['-'], ['<->']],
  [
    ['---debug', 'x'],
    ['malformed ---debug', '<x>'],
  ],
  [
    ['--debug', '--nope=1'],
    ['debug=true', 'unknown --nope'],
  ],
  [['-v5'], ['unknown -v5']],
  [['--name'], ['no-value --name']],
])("in Go's syntax, %j is %j", (argv, expected) => expect(scan(argv)).toEqual(expected))
