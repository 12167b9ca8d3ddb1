import { describe, expect, it } from 'vitest'
import { type Command, type CommandLine, parseCommandLine } from './command.ts'

const command = (name: string, flags: Command<null>['flags'] = {}): Command<null> => ({
  name,
  summary: `${name} things`,
  usage: `${name} THING...`,
  description: `Does ${name}.`,
  examples: [],
  flags,
  load: async () => async () => 0,
})

const toggle = (short: string) => ({ kind: 'boolean', default: false, short, summary: 'Whether' }) as const

const line: CommandLine<null> = {
  program: 'tool',
  version: '1.2.3',
  summary: 'A tool.',
  examples: [],
  environmentPrefix: 'TOOL_',
  flags: {
    endpoint: { kind: 'string', default: 'here', summary: 'Where' },
    strict: { kind: 'boolean', default: true, summary: 'Whether' },
    'wait-time': { kind: 'float', default: 3, summary: 'How long' },
  },
  commands: [
    command('list-a', { fields: { kind: 'string', default: 'a,b', summary: 'Which' }, all: toggle('a') }),
    { ...command('list-b'), argsMax: 0 },
    command('start', {
      'no-block': { kind: 'boolean', default: false, summary: 'Whether' },
      attempts: { kind: 'int', default: 0, summary: 'How often' },
      form: { kind: 'string', default: 'x', choices: ['x', 'y'], summary: 'How' },
      label: { kind: 'string', default: '', repeats: true, summary: 'Which' },
    }),
    command('status'),
    { ...command('secret'), hidden: true },
    { ...command('remove'), otherNames: ['delete', 'destroy'] },
    {
      ...command('log', { follow: toggle('f'), lines: { kind: 'int', default: 10, short: 'n', summary: 'How many' } }),
      ownArgsMax: (given) => (given.has('follow') ? 0 : 1),
    },
  ],
}

const run = (argv: readonly string[], env: Readonly<Record<string, string>> = {}) => {
  const parsed = parseCommandLine(line, argv, env)
  if (parsed.kind !== 'run') throw new Error(`${parsed.kind}: ${JSON.stringify(parsed)}`)
  return { name: parsed.command.name, args: parsed.invocation.args, flags: parsed.invocation.flags }
}

describe('the command', () => {
  it.each([
    [['start', 'a'], 'start', ['a']],
    [['sta'], undefined, []],
    [['star', 'a', 'b'], 'start', ['a', 'b']],
    [['list-a'], 'list-a', []],
    [['--endpoint', 'start', 'status', 'start'], 'status', ['start']],
    [['--strict', 'status'], 'status', []],
    [['start', 'start'], 'start', ['start']],
  ])('of %j is %s', (argv, name, args) => {
    if (name === undefined) return expect(parseCommandLine(line, argv).kind).toBe('wrong-usage')
    expect(run(argv)).toMatchObject({ name, args })
  })

  it.each([
    ['lst-a', ['list-a']],
    ['list', ['list-a', 'list-b']],
    ['strat', ['start']],
    ['s', ['start', 'status']],
    ['sercet', []],
    ['x', []],
    ['delete', ['remove']],
  ])('%s is none; meant is %j', (word, meant) => {
    const wrong = { message: `unknown command "${word}" for "tool"`, meant }
    expect(parseCommandLine(line, [word, 'x'])).toEqual({ kind: 'wrong-usage', wrong })
    expect(parseCommandLine(line, ['help', word])).toEqual({ kind: 'wrong-usage', wrong })
  })

  it('takes no more words than it has a use for', () => {
    const parsed = parseCommandLine(line, ['list-b', 'x'])
    expect(parsed).toMatchObject({ kind: 'wrong-usage', wrong: { message: 'list-b does not take "x"' } })
  })

  it('passes on what is not for it, flags included', () => {
    expect(run(['log', '--lines=3', 'web', 'ls', '-l', '--endpoint', '--', '-x'])).toMatchObject({
      args: ['web', 'ls', '-l', '--endpoint', '--', '-x'],
    })
    expect(run(['log', '-f', 'ls', '-l']).args).toEqual(['ls', '-l'])
    expect(run(['log', 'web', '--', 'ls', '-l']).args).toEqual(['web', 'ls', '-l'])
  })
})

describe('flags', () => {
  it('that repeat are joined, of others the last one counts', () => {
    const { flags } = run(['start', '--label', 'a=1', '--label=b=2', '--form', 'y', '--form', 'x'])
    expect([flags.text('label'), flags.text('form')]).toEqual(['a=1,b=2', 'x'])
  })

  it('stand ahead of the command, behind it, and behind its words', () => {
    const { flags, args } = run([
      '--endpoint',
      'there',
      'start',
      'a',
      '--attempts=3',
      'b',
      '--no-block',
      '--strict=false',
    ])
    expect(args).toEqual(['a', 'b'])
    expect([flags.text('endpoint'), flags.number('attempts')]).toEqual(['there', 3])
    expect([flags.boolean('no-block'), flags.boolean('strict')]).toEqual([true, false])
  })

  it('that are switches never take the next word', () => {
    expect(run(['start', '--no-block', 'a']).args).toEqual(['a'])
  })

  it('have defaults and tell whether they were given', () => {
    const { flags } = run(['start', '--attempts', '0'])
    expect([flags.given('attempts'), flags.given('form'), flags.text('form')]).toEqual([true, false, 'x'])
  })

  it('end at --', () => expect(run(['start', '--', '--no-block']).args).toEqual(['--no-block']))

  it('take their value from the environment, unless that is empty or the flag is given', () => {
    expect(run(['status'], { TOOL_ENDPOINT: 'there' }).flags.text('endpoint')).toBe('there')
    expect(run(['status'], { TOOL_ENDPOINT: '' }).flags.text('endpoint')).toBe('here')
    expect(run(['status', '--endpoint', 'x'], { TOOL_ENDPOINT: 'there' }).flags.text('endpoint')).toBe('x')
    expect(run(['status'], { TOOL_WAIT_TIME: '1.5' }).flags.number('wait-time')).toBe(1.5)
  })

  it.each([
    [['list-a', '-all'], { all: true }],
    [['list-a', '-a'], { all: true }],
    [['list-a', '--a'], { all: true }],
    [['list-a', '-fields', 'b'], { fields: 'b' }],
    [['list-a', '-fields=b', '-endpoint', 'there'], { fields: 'b', endpoint: 'there' }],
    [['-all', 'list-a'], { all: true }],
    [['--fields', 'start', 'list-a'], { fields: 'start' }],
    [['-endpoint', 'there', 'list-a'], { endpoint: 'there' }],
    [['log', '-n', '100', '-f'], { lines: 100, follow: true }],
    [['log', '-n100', '-f'], { lines: 100, follow: true }],
    [['log', '-fn', '100'], { lines: 100, follow: true }],
    [['log', '-fn100'], { lines: 100, follow: true }],
  ])('with one dash, as in old scripts, and letters together: %j', (argv, values) => {
    const { args, flags } = run(argv)
    expect(args).toEqual([])
    for (const [name, value] of Object.entries(values)) {
      const read = { string: flags.text, number: flags.number, boolean: flags.boolean }
      expect(read[typeof value as keyof typeof read](name)).toBe(value)
    }
  })

  it.each([
    [['start', '--nosuch'], 'unknown flag: --nosuch', []],
    [['--nosuch=1', 'start'], 'unknown flag: --nosuch', []],
    [['--nosuch'], 'unknown flag: --nosuch', []],
    [['start', '--noblock'], 'unknown flag: --noblock', ['--no-block']],
    [['start', '-full'], 'unknown flag: -full', []],
    [['log', '-fx'], 'unknown flag: -fx', []],
    [['start', '-'], undefined, []],
    [['start', '--endpoint'], '--endpoint needs a value', undefined],
    [['start', '--attempts=x'], '--attempts is "x": expected a whole number', []],
    [['--wait-time=abc', 'start'], '--wait-time is "abc": expected a number', []],
    [['start', '--no-block=maybe'], '--no-block is "maybe": expected true or false', []],
    [['list-a', '--all=maybe'], '--all is "maybe": expected true or false', []],
    [['start', '--form', 'xy'], '--form is "xy": expected one of x, y', []],
  ])('%j is refused: %s', (argv, message, meant) => {
    const parsed = parseCommandLine(line, argv)
    if (message === undefined) return expect(parsed.kind).toBe('run')
    expect(parsed).toMatchObject({
      kind: 'wrong-usage',
      wrong: { message, ...(meant && meant.length > 0 ? { meant } : {}) },
    })
  })

  it('from a variable are refused by its name', () => {
    const wrong = { message: 'TOOL_WAIT_TIME is "soon": expected a number' }
    expect(parseCommandLine(line, ['status'], { TOOL_WAIT_TIME: 'soon' })).toMatchObject({ wrong })
  })
})

it.each([
  [[], { kind: 'help' }],
  [['-v'], { kind: 'version' }],
  [['--version', 'x'], { kind: 'version' }],
  [['status', '--version'], { kind: 'version' }],
  [['-h'], { kind: 'help' }],
  [['--h'], { kind: 'help' }],
  [['help'], { kind: 'help' }],
  [['help', 'start'], { kind: 'help', command: { name: 'start' } }],
  [['start', '--help'], { kind: 'help', command: { name: 'start' } }],
  [['help', 'help'], { kind: 'help' }],
  [['help', 'start', 'status'], { kind: 'wrong-usage' }],
])('%j asks for %j', (argv, expected) => expect(parseCommandLine(line, argv)).toMatchObject(expected))
