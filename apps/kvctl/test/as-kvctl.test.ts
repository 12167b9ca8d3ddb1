/** What kvctl does for a person where etcdctl keeps to its recorded ways. */
import { describe, expect, it } from 'vitest'
import { startFakeStore } from './fake-store.ts'
import { run } from './run-kvctl.ts'

const kvctl = (words: readonly string[], url?: string) =>
  run(words, { program: 'kvctl', ...(url === undefined ? {} : { url }) })

describe('wrong usage is no success, prints nothing on stdout, and says the nearest word', () => {
  it.each([
    [['set', '--tll', '5', '/lock', 'me'], 'unknown flag: --tll\nDid you mean --ttl? See "kvctl set --help"'],
    [['put', '/a', '1'], 'unknown command "put" for "kvctl"\nDid you mean set or v3? See "kvctl --help"'],
    [['del', '/a'], 'unknown command "del" for "kvctl"\nDid you mean rm or v3? See "kvctl --help"'],
    [['list'], 'unknown command "list" for "kvctl"\nDid you mean ls? See "kvctl --help"'],
    [['wacth', '/a'], 'unknown command "wacth" for "kvctl"\nDid you mean watch? See "kvctl --help"'],
    [['member', 'lst'], 'unknown command "lst" for "kvctl member"\nDid you mean list? See "kvctl member --help"'],
    [['help', 'nosuch'], 'unknown command "nosuch" for "kvctl"\nSee "kvctl --help"'],
    [['--nosuch', 'get', '/a'], 'unknown flag: --nosuch\nSee "kvctl get --help"'],
    [['set', '--ttl', 'x', '/a', '1'], '--ttl is "x": expected a whole number\nSee "kvctl set --help"'],
    [['--timeout', '5', 'ls'], '--timeout is "5": expected a duration such as 5s or 1m30s\nSee "kvctl ls --help"'],
    [['get', '/a', '--output'], '--output needs a value\nSee "kvctl get --help"'],
    [
      ['get', '-o', 'json', '--output=json', '/a'],
      '--output and -o are the same flag: use only one\nSee "kvctl get --help"',
    ],
    [
      ['set', '-o', 'jsn', '/a', '1'],
      '--output is "jsn": expected one of simple, extended, json\nDid you mean json? See "kvctl set --help"',
    ],
  ])('%j', async (words, stderr) => {
    await using store = await startFakeStore()
    expect(await kvctl(words, store.url)).toEqual({ exit: 1, stdout: '', stderr: `Error: ${stderr}\n` })
    expect(store.asked).toEqual([])
  })
})

describe('a refusal by the store', () => {
  it.each([
    [102, 'Not a file', 'it is a directory: list it with "kvctl ls", remove it with "kvctl rm --recursive"\n'],
    [108, 'Directory not empty', 'remove it with everything in it: "kvctl rm --recursive"\n'],
    [100, 'Key not found', ''],
  ])('with error %i is printed with a remedy', async (errorCode, message, remedy) => {
    await using store = await startFakeStore()
    const answer = JSON.stringify({ errorCode, message, cause: '/a', index: 7 })
    store.answers.set('DELETE /v2/keys/a', [errorCode === 100 ? 404 : 403, answer])
    expect(await kvctl(['rm', '/a'], store.url)).toEqual({
      exit: 4,
      stdout: '',
      stderr: `Error:  ${errorCode}: ${message} (/a) [7]\n${remedy}`,
    })
  })

  it('or no answer at all is printed with a hint at the endpoints', async () => {
    const { exit, stderr } = await kvctl(['get', '/a'], 'http://127.0.0.1:1')
    expect([exit, stderr]).toEqual([
      2,
      expect.stringMatching(/connection refused\ncheck that .*--endpoints or ETCDCTL_ENDPOINTS/s),
    ])
  })
})

describe('no argument is dropped or misread', () => {
  it.each([
    [['set', '/k', '--', '-1'], '-1'],
    [['set', '--', '/k', '-1'], '-1'],
    [['set', '/k', '-1'], '-1'],
    [['set', '/k', '-0.5'], '-0.5'],
    [['set', '/k', '--', '--ttl'], '--ttl'],
    [['mk', '/k', '--', '--'], '--'],
    [['set', '--ttl', '-5', '/k', 'v'], 'v'],
    [['set', '/k', '-', '--no-sync'], '-'],
    [['--no-sync', 'set', '/k', 'v', '-o', 'simple'], 'v'],
  ])('%j stores %j', async (words, value) => {
    await using store = await startFakeStore()
    expect(await kvctl(words, store.url)).toEqual({ exit: 0, stdout: `${value}\n`, stderr: '' })
  })

  it.each([
    [['set', '/k', 'hello', 'world'], 'set does not take "world"'],
    [['get', '/a', '/b'], 'get does not take "/b"'],
    [['rm', '/a', '/b'], 'rm does not take "/b"'],
    [['ls', '/a', '/b'], 'ls does not take "/b"'],
    [['watch', '/a', '/b'], 'watch does not take "/b"'],
    [['backup', '/a', '/b'], 'backup does not take "/a"'],
    [['cluster-health', 'now'], 'cluster-health does not take "now"'],
  ])('%j is refused', async (words, message) => {
    await using store = await startFakeStore()
    const { exit, stdout, stderr } = await kvctl(words, store.url)
    expect([exit, stdout, stderr.split('\n')[0]]).toEqual([1, '', `Error: ${message}`])
    expect(store.asked).toEqual([])
  })
})

it('shows pages where they are asked for', async () => {
  for (const words of [
    [],
    ['help'],
    ['--help'],
    ['set', '--help'],
    ['help', 'set'],
    ['member'],
    ['member', 'help', 'add'],
  ]) {
    expect(await kvctl(words)).toMatchObject({ exit: 0, stdout: expect.stringContaining('kvctl'), stderr: '' })
  }
  expect((await kvctl(['member', 'add', '-h'])).stdout).toContain('kvctl member add')
  expect((await kvctl(['get', '--version'])).stdout).toMatch(/^kvctl version /)
})

it.each([
  ['restore --data-dir /no/data /no/backup', '/no/backup', 1],
  ['recover --data-dir /no/data', '/no/data', 1],
  ['migrate --finish --without-missing http://127.0.0.1:1 http://127.0.0.1:2', 'this is a dry run', 0],
])('%s needs --yes without a terminal, and its dry run says %j', async (line, said, exit) => {
  expect(await run(line.split(' '), { program: 'kvctl' })).toMatchObject({
    exit: 1,
    stderr: expect.stringContaining('Add --yes'),
  })
  expect(await run([...line.split(' '), '--dry-run'], { program: 'kvctl' })).toMatchObject({
    exit,
    stderr: expect.stringContaining(said),
  })
})
