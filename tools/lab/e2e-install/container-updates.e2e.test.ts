/** Rolling updates of containers under load, on packaged machines with Debian's podman. */
import { cpSync } from 'node:fs'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { programs } from '../src/repository.ts'
import { type GuideLab, openPackagedCluster } from './guide.ts'

const image = 'docker.io/library/busybox'

let cluster: GuideLab
beforeAll(async () => {
  cluster = await openPackagedCluster({ members: 3, engine: 'podman' })
  cpSync(programs.examples, `${cluster.downloads}/examples`, { recursive: true })
  await cluster.sh(
    'm1',
    `mkdir /home/shop; cd /home/shop; echo '[Network]' > back.network; printf '[Image]\\nImage=${image}\\n' > web.image`,
  )
}, 900_000)
afterAll(() => cluster?.[Symbol.asyncDispose]())

const server = 'sh -c "trap exit TERM; httpd -f -p 80 -h /www & wait"'
const settings = '[X-Fleet]\nReplicas=1\nHealthCheck=http /\nMinReadySec=1\nDrainSec=2'

describe.each([
  [
    'shop/web@.container',
    `[Container]\nImage=web.image\nExec=${server}\nPublishPort=\${PORT}:80\nNetwork=back.network\nVolume=./site:/www:ro\n${settings}`,
  ],
  [
    'blog/www@.service',
    `[Service]\nExecStart=/usr/bin/podman run --rm --name www-%i -p \${PORT}:80 -v \${FLEET_FILES}/site:/www:ro ${image} ${server}
ExecStop=/usr/bin/podman stop www-%i\n${settings}\nPort=auto\nFile=site`,
  ],
])('%s', (path, text) => {
  const [directory = '', template = ''] = path.split(/[/.]/)
  const apply = `fleetctl apply --yes ${directory}/`

  /** Runs a script while a client on m1 follows the ready instances. Fails if the client loses a request. */
  async function underLoad(script: string) {
    const client = `/usr/lib/cluster/node/bin/node /root/download/examples/under-load.mjs ${template}`
    const command = ['sh', '-c', `cd /home; exec ${client} bash -ec "$0" 2>&1`, script]
    const result = await cluster.lab.exec('m1', command, { timeoutMs: 300_000 })
    expect(result.stdout).toMatch(/\d{2,} requests, 0 failed/)
    return result
  }

  it('loses no request in an update', async () => {
    await cluster.sh(
      'm1',
      `cd /home; mkdir -p ${directory}/site; echo one > ${directory}/site/index.html
      cat > ${path} <<'END'\n${text}\nEND\n${apply}`,
    )
    const { code, stdout } = await underLoad(`echo two > ${directory}/site/index.html; ${apply}`)
    expect([code, stdout]).toEqual([0, expect.stringMatching(/"one", \d+ × "two"/)])
  })

  it('keeps serving when the next image does not exist', async () => {
    const { code, stdout } = await underLoad(`sed -i s/busybox/absent/ ${directory}/*.*; ${apply} --force`)
    expect([code, stdout]).toEqual([1, expect.stringContaining('library/absent')])
  })
})
