/** `fleetctl lint` against the systemd of the machine, which `CLUSTER_LAB_SUITE` chooses. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { type GuideLab, openPackagedCluster } from './guide.ts'

let guideLab: GuideLab
beforeAll(async () => {
  guideLab = await openPackagedCluster({ members: 0, spare: 1 })
})
afterAll(() => guideLab?.[Symbol.asyncDispose]())

async function lint(files: string): Promise<readonly string[]> {
  const version = /^systemd (\d+)/.exec(await guideLab.sh('m1', 'systemctl --version'))?.[1]
  const script = `cd; fleetctl lint --max-findings 0 --systemd-version ${version} ${files} 2>&1`
  const { stdout } = await guideLab.lab.exec('m1', ['bash', '-c', script])
  expect(stdout).toMatch(/ in \d{2,} files/)
  return stdout.split('\n')
}

it('knows every key that systemd has', async () => {
  const items = await guideLab.sh('m1', '/usr/lib/systemd/systemd --dump-configuration-items')
  const sections = [...items.matchAll(/^\[(\w+)\]\n((?:\w+=.*\n)+)/gm)]
  expect(sections.map(([, name]) => name)).toEqual(expect.arrayContaining(['Unit', 'Service', 'Timer', 'Install']))
  for (const [text, name = ''] of sections) {
    const file = `/root/${name}.${name === 'Unit' || name === 'Install' ? 'service' : name.toLowerCase()}`
    await guideLab.lab.run('m1', ['tee', file], { input: text.replaceAll(/=.*/g, '=') })
  }
  await guideLab.sh('m1', "printf '[Service]\\nNoSuchKey=\\n' > Control.service")
  expect((await lint('[A-Z]*.*')).filter((line) => / UF0(?:08|09|10):/.test(line))).toEqual([
    expect.stringContaining('NoSuchKey='),
  ])
})

it("finds no error and no unknown key in the distribution's own units", async () => {
  const findings = await lint('$(find /usr/lib/systemd/system -maxdepth 1 -type f)')
  expect(findings.filter((line) => /: error UF| UF0(?:08|09|10):/.test(line))).toEqual([])
})
