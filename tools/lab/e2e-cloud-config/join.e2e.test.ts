/** A machine with nothing but the package joins a cluster with certificates, by the document of docs/cloud-config.md. */

import { readMarkedBlocks } from '@cluster/testing/support/guide-blocks'
import { expect, it } from 'vitest'
import { openGuideLab } from '../e2e-install/guide.ts'
import { until } from '../src/until.ts'

const blocks = readMarkedBlocks('cloud-config.md')
const userData = '/var/lib/coreos-install/user_data'

it('cloud-config: a machine joins by a token at its boot, and needs none at the next', async () => {
  await using guideLab = await openGuideLab(2, ['0.1.0'])
  const { lab, type } = guideLab
  await Promise.all(['m1', 'm2'].map((machine) => type(machine, 'each:install')))
  await type('m1', 'first:init')
  const token = (await lab.run('m1', ['sh', '-c', blocks.get('procedure:token') ?? ''])).trim()
  await lab.run('m2', ['systemctl', 'enable', 'cloudinit'])
  for (const [given, role] of [
    [token, 'role=web'],
    ['expired', 'role=again'],
  ] as const) {
    const input = (blocks.get('document:join.yaml') ?? '').replace('TOKEN', given).replace('role=web', role)
    await lab.run('m2', ['sh', '-c', `mkdir -p $(dirname ${userData}); cat > ${userData}`], { input })
    expect(await lab.run('m2', ['cloudinit', '--dry-run', `--from-file=${userData}`])).not.toContain(token)
    await lab.kill('m2')
    await lab.boot('m2')
    await until(() => lab.run('m1', ['fleetctl', 'list-machines']), {
      what: `a machine with ${role}`,
      timeoutMs: 120_000,
      everyMs: 1000,
      is: (list) => list.includes(role),
    })
    const again = await lab.exec('m2', ['cloudinit', `--from-file=${userData}`])
    expect(again).toMatchObject({ code: 0, stdout: 'nothing to change\n', stderr: '' })
    expect(await lab.run('m2', ['journalctl'])).not.toContain(token)
  }
})
