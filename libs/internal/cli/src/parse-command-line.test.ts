import { describe, expect, it } from 'vitest'
import type { Command, CommandEntry, CommandGroup, CommandLine } from './command.ts'
import { booleanFlag, choiceFlag, integerFlag, listFlag, numberFlag, stringFlag } from './flag-types.ts'
import type { Flags } from './flags.ts'
import { parseCommandLine } from './parse-command-line.ts'

const succeed = async (): Promise<number> => 0

const command = (name: string, flags: Flags = {}, more: Partial<Command<null>> = {}): CommandEntry<null> => ({
  name,
  summary: `${name} things`,
  load: async () => ({ flags, run: succeed, ...more }),
})

const group = (name: string, defaultSubcommand?: string): CommandEntry<null> => ({
  name,
  summary: `${name} things`,
  load: async (): Promise<CommandGroup<null>> => ({
    defaultSubcommand,
    subcommands: [
      { name: 'show', summary: 'Show', flags: { form: stringFlag({ help: 'How' }) }, run: succeed },
      { name: 'join', summary: 'Join', flags: { port: integerFlag({ help: 'Where' }) }, argsMax: 1, run: succeed },
    ],
  }),
})

const toggle = (short: string) => booleanFlag({ short, help: 'Whether' })

const line: CommandLine<null> = {
  program: 'tool',
  version: '1.2.3',
  summary: 'A tool.',
  examples: [],
  environmentPrefix: 'TOOL_',
  flags: {
    endpoint: stringFlag({ default: 'here', help: 'Where' }),
    strict: booleanFlag({ default: true, help: 'Whether' }),
    waitTime: numberFlag({ default: 3, help: 'How long' }),
  },
  commands: [
    command('list-a', { fields: stringFlag({ default: 'a,b', help: 'Which' }), all: toggle('a') }),
    command('list-b', {}, { argsMax: 0 }),
    command('start', {
      noBlock: booleanFlag({ help: 'Whether' }),
      attempts: integerFlag({ help: 'How often' }),
      form: choiceFlag({ default: 'x', choices: ['x', 'y'], help: 'How' }),
      label: listFlag({ help: 'Which' }),
    }),
    command('status'),
    { ...command('secret'), hidden: true },
    { ...command('remove'), suggestFor: ['delete', 'destroy'] },
    command(
      'log',
      { follow: toggle('f'), lines: integerFlag({ default: 10, short: 'n', help: 'How many' }) },
      { ownArgsMax: (isGiven) => (isGiven('follow') ? 0 : 1) },
    ),
    group('cluster'),
    group('members', 'show'),
  ],
}

const run = async (argv: readonly string[], env: Readonly<Record<string, string>> = {}) => {
  const parsed = await parseCommandLine(line, argv, env)
  if (parsed.kind !== 'run') throw new Error(`${parsed.kind}: ${JSON.stringify(parsed)}`)
  return { name: parsed.command.name, ...parsed.invocation, globals: parsed.globals.values }
}

describe('the command', () => {
  it('is the default subcommand, if that has a usage and the word names no other', async () => {
    const subcommands = ['list', 'setup'].map((name) => ({ name, summary: name, usage: '[NAME]', run: succeed }))
    const names = { name: 'names', summary: 'Names', load: async () => ({ defaultSubcommand: 'list', subcommands }) }
    const parse = (word: string) => parseCommandLine({ ...line, commands: [names] }, ['names', word])
    expect(await parse('web')).toMatchObject({ command: { name: 'names list' }, invocation: { args: ['web'] } })
    expect(await parse('setup')).toMatchObject({ command: { name: 'names setup' }, invocation: { args: [] } })
  })

  it.each([
    [['start', 'a'], 'start', ['a']],
    [['sta'], undefined, []],
    [['star', 'a', 'b'], 'start', ['a', 'b']],
    [['list-a'], 'list-a', []],
    [['--endpoint', 'start', 'status', 'start'], 'status', ['start']],
    [['--strict', 'status'], 'status', []],
    [['start', 'start'], 'start', ['start']],
  ])('of %j is %s', async (argv, name, args) => {
    if (name === undefined) return expect((await parseCommandLine(line, argv)).kind).toBe('usage-error')
    expect(await run(argv)).toMatchObject({ name, args })
  })

  it.each([
    ['lst-a', ['list-a']],
    ['list', ['list-a', 'list-b']],
    ['strat', ['start']],
    ['s', ['start', 'status']],
    ['sercet', []],
    ['x', []],
    ['delete', ['remove']],
  ])('%s is unknown, and %j is suggested', async (word, meant) => {
    const error = { message: `unknown command "${word}" for "tool"`, suggestions: meant }
    expect(await parseCommandLine(line, [word, 'x'])).toEqual({ kind: 'usage-error', error })
    expect(await parseCommandLine(line, ['help', word])).toEqual({ kind: 'usage-error', error })
  })

  it('refuses more operands than argsMax', async () => {
    const parsed = await parseCommandLine(line, ['list-b', 'x'])
    expect(parsed).toMatchObject({ kind: 'usage-error', error: { message: 'list-b does not take "x"' } })
  })

  it('passes on the arguments after its own, flags included', async () => {
    expect(await run(['log', '--lines=3', 'web', 'ls', '-l', '--endpoint', '--', '-x'])).toMatchObject({
      args: ['web', 'ls', '-l', '--endpoint', '--', '-x'],
    })
    expect((await run(['log', '-f', 'ls', '-l'])).args).toEqual(['ls', '-l'])
    expect((await run(['log', 'web', '--', 'ls', '-l'])).args).toEqual(['web', 'ls', '-l'])
  })
})

it('loads only the command that runs, unless one of its own flags precedes its name', async () => {
  const loaded: string[] = []
  const commands = line.commands.map((entry) => ({
    ...entry,
    load: () => {
      loaded.push(entry.name)
      return entry.load()
    },
  }))
  await parseCommandLine({ ...line, commands }, ['--help'])
  await parseCommandLine({ ...line, commands }, ['--endpoint', 'there', 'start', '--no-block'])
  expect(loaded).toEqual(['start'])
})

describe('a group of subcommands', () => {
  it.each([
    [['cluster', 'join', 'a', '--port=1'], { name: 'cluster join', args: ['a'], flags: { port: 1 } }],
    [['cluster', '--port', '1', 'join'], { name: 'cluster join', args: [], flags: { port: 1 } }],
    [['--port', '1', 'cluster', 'join', 'help'], { name: 'cluster join', args: ['help'] }],
    [['members', '--form', 'join'], { name: 'members show', flags: { form: 'join' } }],
  ])('runs %j', async (argv, expected) => expect(await run(argv)).toMatchObject(expected))

  it.each([
    [['cluster'], 'cluster needs a command: show, join'],
    [['cluster', 'jo'], 'unknown command "jo" for "tool cluster"'],
    [['cluster', 'join', '--form=x'], 'unknown flag: --form'],
    [['cluster', 'join', 'a', 'b'], 'cluster join does not take "b"'],
  ])('refuses %j: %s', async (argv, message) =>
    expect(await parseCommandLine(line, argv)).toMatchObject({ kind: 'usage-error', error: { message } }),
  )

  it.each([
    [['members', '--help'], 'members'],
    [['help', 'cluster'], 'cluster'],
    [['help', 'cluster', 'join'], 'cluster join'],
    [['cluster', 'join', '-h'], 'cluster join'],
  ])('answers %j with the help of %s', async (argv, name) =>
    expect(await parseCommandLine(line, argv)).toMatchObject({ kind: 'help', command: { name } }),
  )
})

describe('flags', () => {
  it('that repeat are joined, of others the last one counts', async () => {
    const { flags } = await run(['start', '--label', 'a=1', '--label=b=2', '--form', 'y', '--form', 'x'])
    expect([flags['label'], flags['form']]).toEqual([['a=1', 'b=2'], 'x'])
  })

  it('stand ahead of the command, behind it, and behind its words', async () => {
    const { flags, globals, args } = await run([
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
    expect([globals['endpoint'], flags['attempts']]).toEqual(['there', 3])
    expect([flags['noBlock'], globals['strict']]).toEqual([true, false])
  })

  it('that are switches never take the next word', async () => {
    expect((await run(['start', '--no-block', 'a'])).args).toEqual(['a'])
  })

  it('have defaults and tell whether they were given', async () => {
    const { flags, given } = await run(['start', '--attempts', '0'])
    expect([given['attempts'], given['form'], flags['form']]).toEqual([true, false, 'x'])
  })

  it('end at --', async () => expect((await run(['start', '--', '--no-block'])).args).toEqual(['--no-block']))

  it('take their value from the environment, unless that is empty or the flag is given', async () => {
    expect((await run(['status'], { TOOL_ENDPOINT: 'there' })).globals['endpoint']).toBe('there')
    expect((await run(['status'], { TOOL_ENDPOINT: '' })).globals['endpoint']).toBe('here')
    expect((await run(['status', '--endpoint', 'x'], { TOOL_ENDPOINT: 'there' })).globals['endpoint']).toBe('x')
    expect((await run(['status'], { TOOL_WAIT_TIME: '1.5' })).globals['waitTime']).toBe(1.5)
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
  ])('with one dash, as in old scripts, and letters together: %j', async (argv, values) => {
    const { args, flags, globals } = await run(argv)
    expect(args).toEqual([])
    expect({ ...globals, ...flags }).toMatchObject(values)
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
  ])('%j is refused: %s', async (argv, message, meant) => {
    const parsed = await parseCommandLine(line, argv)
    if (message === undefined) return expect(parsed.kind).toBe('run')
    expect(parsed).toMatchObject({
      kind: 'usage-error',
      error: { message, ...(meant && meant.length > 0 ? { suggestions: meant } : {}) },
    })
  })

  it('from a variable are refused by its name', async () => {
    const error = { message: 'TOOL_WAIT_TIME is "soon": expected a number' }
    expect(await parseCommandLine(line, ['status'], { TOOL_WAIT_TIME: 'soon' })).toMatchObject({ error })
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
  [['help', 'start', 'status'], { kind: 'usage-error' }],
])('%j asks for %j', async (argv, expected) => expect(await parseCommandLine(line, argv)).toMatchObject(expected))
