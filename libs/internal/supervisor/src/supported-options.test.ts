import { knownOptions } from '@cluster/unit-file/internal'
import { describe, expect, it } from 'vitest'
import { checkUnitOptionSupport } from './supported-options.ts'

const user = { isRoot: false, isOwn: (_key: string, value: string) => value === 'me' }
const root = { isRoot: true, isOwn: (_key: string, value: string) => value === 'root' }
const check = (text: string, name = 'a.service') => checkUnitOptionSupport(name, text, user)

describe('a unit', () => {
  it.each([
    ['[Service]\nExecStart=/bin/true\nRestart=always\nUser=me\nStateDirectory=a b/c\n'],
    ['[Unit]\nDescription=x\nAfter=y.service\n[Install]\nWantedBy=multi-user.target\n[X-Fleet]\nGlobal=true\n'],
    ['[Service]\nX-Other=1\nNoSuchOption=1\nExecStart=/bin/true\n'],
    ['[Service]\nMemoryMax=\nExecStart=/bin/true\n'],
    ['[Service]\nType=idle\nPrivateTmp\nExecStart=/bin/true\n'],
    ['[Service]\nNotifyAccess=none\nWatchdogSec=0\nDynamicUser=no\nStandardInput=null\nExecStart=/bin/true\n'],
  ])('is taken: %j', (text) => expect(check(text)).toEqual({ refusals: [], ignoredKeys: [] }))

  it.each([
    ['[Service]\nExecStart=/bin/true\nBindPaths=/a:/b\n', 'BindPaths= in line 3'],
    ['[Service]\nStateDirectory=a:b\n', 'without a link'],
    ['[Unit]\nRequires=db.service docker.service\n', 'Requires= in line 2'],
    ['[X-Fleet]\nBackup=03:00\n', 'Backup= is not supported'],
    ['[Service]\nDelegate=yes\nRootDirectory=/a\n', 'Delegate= in line 2 (yes), RootDirectory= in line 3 (/a) are not'],
    ['[Service]\nType=forking\n', 'Type=exec'],
    ['[Service]\nWatchdogSec=5\n', 'WatchdogSec= in line 2'],
    ['[Service]\nStandardOutput=tty\n', 'StandardOutput= in line 2'],
    ['[Service]\nRestart=on-watchdog\n', 'on-failure'],
    ['[Unit]\nConditionHost=x\n', 'ConditionHost= in line 2'],
    ['[Unit]\n\nJobTimeoutSec=5\n', 'JobTimeoutSec= in line 3'],
  ])('is refused, by name: %j', (text, expected) => expect(check(text).refusals.join()).toContain(expected))

  it('runs without its sandbox, its limits and another account, and each such key is reported once', () => {
    const text =
      '[Service]\nDynamicUser=yes\nUser=other\nGroup=other\nReadOnlyPaths=/a\nReadOnlyPaths=/b\nMemoryMax=1G\n'
    expect(check(text)).toEqual({
      refusals: [],
      ignoredKeys: ['DynamicUser', 'User', 'Group', 'ReadOnlyPaths', 'MemoryMax'],
    })
  })

  it('gets its User= from root, and a warning for DynamicUser=', () => {
    const asRoot = (line: string) => checkUnitOptionSupport('a.service', `[Service]\n${line}\n`, root)
    expect(asRoot('DynamicUser=yes')).toEqual({ refusals: [], ignoredKeys: ['DynamicUser'] })
    expect(asRoot('User=other')).toEqual({ refusals: [], ignoredKeys: [] })
  })
})

it('every option that systemd knows for a service, timer, target or slice has an answer', () => {
  const answers = { taken: 0, warned: 0, refused: 0 }
  for (const [section, type] of [
    ['Unit', 'target'],
    ['Service', 'service'],
    ['Timer', 'timer'],
    ['Slice', 'slice'],
  ] as const) {
    for (const key of knownOptions.get(section)?.keys() ?? []) {
      const { refusals, ignoredKeys } = check(`[${section}]\n${key}=1\n`, `a.${type}`)
      expect(refusals.length + ignoredKeys.length).toBeLessThanOrEqual(1)
      for (const said of refusals) expect(said).toContain(`${key}= in line 2`)
      answers[refusals.length > 0 ? 'refused' : ignoredKeys.length > 0 ? 'warned' : 'taken'] += 1
    }
  }
  expect(Object.values(answers).every((count) => count > 10)).toBe(true)
})
