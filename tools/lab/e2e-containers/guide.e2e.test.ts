/** The blocks of docs/containers.md, run as they stand there. */

import { readMarkedBlocks } from '@cluster/testing/support/guide-blocks'
import { beforeAll, expect, it } from 'vitest'
import { fleetctlDone, freshCluster, theLab } from '../e2e/scenario.ts'

const blocks = [...readMarkedBlocks('containers.md')]
const engine = process.env['CLUSTER_LAB_CONTAINERS'] ?? 'docker'
const folder = '/tmp/guide'

beforeAll(async () => {
  await freshCluster()
  await theLab().run('m1', ['sh', '-c', `mkdir -p ${folder} && cp -r /opt/cluster/examples/containers/shop ${folder}`])
  for (const [mark, text] of blocks.filter(([mark]) => mark.startsWith('unit:'))) {
    await theLab().run('m1', ['sh', '-c', 'cat > "$1"', 'sh', `${folder}/${mark.slice('unit:'.length)}`], {
      input: text,
    })
  }
})

it.each(blocks.filter(([mark]) => mark.startsWith('procedure:') || mark.startsWith(`${engine}:`)))(
  'containers: docs/containers.md, %s',
  async (_mark, script) => {
    const { code, stdout, stderr } = await theLab().exec('m1', ['bash', '-e'], {
      input: `cd ${folder}\n${script}`,
      timeoutMs: 200_000,
    })
    expect(code, `${stdout}${stderr}`).toBe(0)
    await fleetctlDone("destroy '*'").catch(() => undefined)
  },
)
