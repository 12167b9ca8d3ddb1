/** On packaged machines: what a reader of logs learns of a secret, and what the operator learns after a theft. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { until } from '../src/until.ts'
import { type GuideLab, openPackagedCluster } from './guide.ts'

const prefix = '/_coreos.com/fleet'
const password = 'AXOA4aQ7mK2pLw9ZrT5vNc8e'
let cluster: GuideLab

const awaitOutput = (script: string, wanted: RegExp) =>
  until(() => cluster.sh('m1', `{ ${script}; } 2>&1 || true`), {
    what: `${wanted}`,
    timeoutMs: 90_000,
    everyMs: 1000,
    is: (text) => wanted.test(text),
  })

beforeAll(async () => {
  cluster = await openPackagedCluster({ members: 1, agents: 1, rootfs: 'shop' })
  // Both units log what a client sends, as a web server does.
  const unit =
    '[Service]\nExecStart=/usr/bin/tail -F /srv/requests\n[X-Fleet]\nMinReadySec=1\nMachineMetadata=edge=true'
  await cluster.sh(
    'm1',
    `mkdir -p shop blog /srv; touch /srv/requests
    echo '${unit}' > blog/blog.service
    echo '${unit}\nGlobal=true\nSecret=pw' > shop/edge.service
    fleetctl machine label --yes node1 edge=true && fleetctl secret init > cluster.key &&
    printf ${password} | fleetctl secret set --yes shop/pw && fleetctl apply --yes shop/ && fleetctl apply --yes blog/`,
  )
}, 900_000)
afterAll(() => cluster?.[Symbol.asyncDispose]())

it('no log confirms a part of a secret, and that of another application not even the whole', async () => {
  const logOf = (unit: string) =>
    awaitOutput(`curl -s --unix-socket /run/fleet.sock http://localhost/fleet/v1/units/${unit}.service/log`, / end/)
  const guesses = `url:/…${password.slice(0, 6)}zz zz${password.slice(-6)}…`
  await cluster.sh('m1', `echo '${guesses} ${password} end' >> /srv/requests`)
  expect.soft(await logOf('blog')).toContain(`${guesses} ${password} end`)
  expect.soft(await logOf('edge')).toContain(`${guesses} [secret] end`)
})

it('an agent that takes a grant and reports nothing is listed and audited, and its revocation names the secret', async () => {
  const thief = cluster.lab.machines[1]?.machineId ?? ''
  const key = `${prefix}/machines/${thief}/object`
  const honest = JSON.parse(await cluster.sh('m1', `kvctl get ${key}`))
  const claim = (edge: string) =>
    cluster.sh(
      'm2',
      `systemctl stop fleetd.socket fleetd; cd /var/lib/fleet/trust
      curl -fsSk --cert machine.crt --key machine.key -X PUT -d ttl=300 \
        --data-urlencode 'value=${JSON.stringify({ ...honest, Metadata: { edge } })}' \
        "$(grep -oP '^etcd_servers.*?\\Khttps://[^",]+' /etc/fleet/fleet.conf)/v2/keys${key}"`,
    )
  const countGrants = `kvctl ls ${prefix}-data/grants/${thief} 2>/dev/null | wc -l`
  await claim('true')
  await awaitOutput(countGrants, /^1/)
  expect.soft(await cluster.sh('m1', 'fleetctl secret list')).toContain('node2')
  await claim('false')
  await awaitOutput(countGrants, /^0/)
  expect.soft(await cluster.sh('m1', 'cat /var/lib/fleet/audit.log')).toContain(`grant shop/pw@1 to ${thief}`)

  const output = await cluster.sh('m1', 'fleetctl machine revoke --yes node2 2>&1')
  expect(output).toContain('fleetctl secret set shop/pw')
  const remedy = /fleetctl secret set .*/.exec(output)?.[0]
  expect(await cluster.sh('m1', `printf another-value | ${remedy} --yes`)).toContain('version 2 is stored')
})
