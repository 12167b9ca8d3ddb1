import { booleanFlag, defineFlag, numberFlag, stringFlag } from '@cluster/cli'
import { expect, it } from 'vitest'
import { readGoStyleFlags } from './go-config.ts'

const options = {
  dataDir: stringFlag({ help: '', default: 'here' }),
  size: numberFlag({ help: '', default: 1 }),
  debug: booleanFlag({ help: '', default: false }),
  iface: defineFlag<readonly string[]>(
    { help: '', default: [] },
    { placeholder: 'NAME', parse: (text) => ({ ok: true, value: [text] }), render: String, repeats: true },
  ),
}

const read = (argv: readonly string[], environment: Record<string, string> = {}) =>
  readGoStyleFlags(
    {
      options,
      environmentPrefix: 'X_',
      ignored: new Map([['log_dir', options.dataDir]]),
      isRefused: (flag) => flag === 'peers',
    },
    { argv, environment },
  )

it('prefers flags to variables, adds up what repeats, and knows where each value comes from', () =>
  expect(
    read(['-iface=a', '--size', '2', '--iface', 'b'], { X_SIZE: '3', X_DATA_DIR: '/d', X_DEBUG: '' }),
  ).toMatchObject({
    kind: 'run',
    values: { dataDir: '/d', size: 2, debug: false, iface: ['a', 'b'] },
    sources: {
      dataDir: { kind: 'environment', variable: 'X_DATA_DIR' },
      size: { kind: 'flag', flag: '--size' },
      debug: { kind: 'default' },
    },
  }))

it.each([
  [['--size', 'x', '--nope'], { kind: 'bad-value', flag: 'size', text: 'x', isSwitch: false }],
  [['--nope', '--size', 'x'], { kind: 'unknown-flag', flag: 'nope' }],
  [['--data-dri', 'x'], { kind: 'unknown-flag', suggestion: 'data-dir' }],
  [['--peers', 'a'], { kind: 'refused-flag', flag: 'peers' }],
  [['--size'], { kind: 'no-value', flag: 'size' }],
  [['--debug', 'serve'], { kind: 'operand', text: 'serve', followsTerminator: false }],
  [['--debug', '-h', '--nope'], { kind: 'help' }],
  [['--version=false', '--version'], { kind: 'version' }],
])('the first error, --help or --version ends the parsing: %j', (argv, expected) =>
  expect(read(argv)).toMatchObject(expected),
)

it('tells of every variable with its prefix', () => {
  const environment = { X_SIZE: '1', X_DEBUG: 'true', X_PEERS: 'a', X_LOG_DIR: '/l', X_SIZ: '1', OTHER: 'x' }
  const found = read(['--log_dir=/l', '--size=1'], environment)
  expect(found.kind === 'run' && found.remarks).toEqual([
    { kind: 'ignored-flag', flag: 'log_dir' },
    { kind: 'used-variable', variable: 'X_DEBUG', text: 'true', flag: 'debug' },
    { kind: 'ignored-variable', variable: 'X_LOG_DIR', text: '/l', flag: 'log-dir' },
    { kind: 'refused-variable', variable: 'X_PEERS', text: 'a', flag: 'peers' },
    { kind: 'unknown-variable', variable: 'X_SIZ', text: '1', flag: 'siz', suggestion: 'X_SIZE' },
    { kind: 'shadowed-variable', variable: 'X_SIZE', text: '1', flag: 'size' },
  ])
  expect(read([], { X_DEBUG: 'maybe' })).toMatchObject({ kind: 'bad-value', source: { variable: 'X_DEBUG' } })
})
