/** Folders of Quadlet files on machines with the package and podman: shared networks, jobs, and `apply`. */
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: variables of unit files
import { afterAll, beforeAll, expect, it } from 'vitest'
import { type GuideLab, openPackagedCluster } from './guide.ts'

let guideLab: GuideLab
beforeAll(async () => {
  guideLab = await openPackagedCluster({ members: 1, agents: 1, engine: 'podman' })
})
afterAll(() => guideLab?.[Symbol.asyncDispose]())

const box = '[Container]\nImage=docker.io/library/busybox\nRunInit=yes\n'

async function write(files: Readonly<Record<string, string>>): Promise<void> {
  for (const [path, input] of Object.entries(files))
    await guideLab.lab.run('m1', ['sh', '-c', 'umask 022; mkdir -p "${1%/*}"; cat > "$1"', 'sh', `/root/${path}`], {
      input,
    })
}

/** The output of a script on both machines. */
const onBoth = (script: string): Promise<readonly string[]> =>
  Promise.all(['m1', 'm2'].map((machine) => guideLab.sh(machine, script)))

it('starts two folders that share a network, and runs no job', async () => {
  await write({
    'proxy/front.network': '[Network]\n',
    'proxy/proxy.container': `${box}Network=front.network\nExec=sleep 9999\n`,
    'app/more/app.container': `${box}Network=front.network\nVolume=./www:/www:ro\nExec=httpd -f -h /www\n`,
    'app/more/www/index.html': 'app\n',
    'app/wipe.container': `${box}Volume=/srv:/srv\nExec=touch /srv/wiped\n[Service]\nType=oneshot\n`,
  })
  await guideLab.sh('m1', 'fleetctl start app/ proxy/')
  const fetch = '! podman container exists systemd-proxy || podman exec systemd-proxy wget -qO- http://systemd-app/'
  expect((await onBoth(`test ! -e /srv/wiped; ${fetch}`)).join('')).toBe('app\n')
  await guideLab.sh('m1', 'fleetctl destroy --yes app/ proxy/')
})

it('applies a template with automatic ports and a database with a seeded directory, and updates both', async () => {
  const quick = '[X-Fleet]\nMinReadySec=1\nDrainSec=0\n'
  await write({
    'shop/shop.network': `[Network]\n${quick}`,
    'shop/web@.container': `${box}Network=shop.network\nPublishPort=\${PORT}:80\nVolume=./www:/www:ro\nExec=httpd -f -h /www\n${quick}Replicas=2\nHealthCheck=http /\n`,
    'shop/www/index.html': 'first\n',
    'shop/db.container': `${box}Volume=./data:/data\nExec=sh -c "echo run >> /data/runs; exec sleep 9999"\nHealthCmd=test -s /data/seed\n${quick}HealthIntervalSec=20\n`,
    'shop/data/seed': 'first\n',
  })
  const pages =
    'for name in $(podman ps --format {{.Names}} | grep web); do podman exec $name cat /www/index.html; done'
  await guideLab.sh('m1', 'fleetctl apply --yes shop/; fleetctl diff shop/')
  expect(await onBoth(pages)).toEqual(['first\n', 'first\n'])

  await write({ 'shop/www/index.html': 'second\n', 'shop/data/seed': 'second\n' })
  await guideLab.sh('m1', 'fleetctl apply --yes shop/')
  expect(new Set((await onBoth(pages)).join('').trim().split('\n'))).toEqual(new Set(['second']))
  const data = await onBoth('cat /var/lib/fleet/files/shop/data/{seed,runs} 2> /dev/null || true')
  expect(data.join('')).toBe('second\nrun\nrun\n')
})
