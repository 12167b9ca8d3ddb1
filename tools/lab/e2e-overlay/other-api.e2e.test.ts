/** A store with both APIs has two keyspaces, so a daemon that detects v2 cannot see the leases of a network in v3. */
import { rmSync } from 'node:fs'
import { expect, it } from 'vitest'
import { type OverlayLab, openOverlayLab, overlayStoreUrl } from '../src/overlay/index.ts'
import { programs } from '../src/repository.ts'
import { openStoreKeys } from '../src/store-keys.ts'
import { storeSocket } from '../src/store-program.ts'
import { until } from '../src/until.ts'
import { join, startFleetd } from './fleetd-host.ts'
import { describeOverlay, networkOf, prefix } from './open-lab.ts'

const v3Endpoints = `--etcd-endpoints=v3+${overlayStoreUrl}`

/** Writes the same configuration to both APIs, and lets host 1 take a lease in v3. */
async function startV3Network(lab: OverlayLab): Promise<void> {
  const v3 = openStoreKeys(storeSocket(`${lab.folder}/store`), 'v3')
  for (const keys of [lab.store, v3]) await keys.put(`${prefix}/config`, JSON.stringify(networkOf({ Type: 'vxlan' })))
  await lab.host(1).start([v3Endpoints])
  // flanneld records its API beside the subnet file, and the lab's hosts share that folder.
  rmSync(`${lab.folder}/store-api`)
}

async function expectRefusal(lab: OverlayLab, log: () => string, option: string): Promise<void> {
  const hint = `to join that network, put v3+ before the address in ${option}`
  await until(log, { what: 'the daemon reports the leases in v3', is: (text) => text.includes(hint) })
  expect(await lab.store.list(`${prefix}/subnets`)).toEqual([])
}

const untilReachable = (lab: OverlayLab): Promise<unknown> =>
  until(() => lab.host(1).ping(lab.host(2).containerAddress()), { what: 'packets pass', is: ({ ok }) => ok })

describeOverlay('a network in the v3 API of a store that also serves v2', () => {
  it('flanneld takes no lease in v2, and joins the network when it is started as its hint says', async () => {
    await using lab = await openOverlayLab({ hosts: [1, 2], programs })
    await startV3Network(lab)
    const host = lab.host(2)
    host.launch()
    await expectRefusal(lab, host.log, '-etcd-endpoints')
    await host.stop()
    await host.start([v3Endpoints])
    await untilReachable(lab)
  })

  it('fleetd takes no lease in v2, and joins the network when it is started as its hint says', async () => {
    await using lab = await openOverlayLab({ hosts: [1, 2], programs })
    await startV3Network(lab)
    let fleetd = startFleetd(lab, 2, 'vxlan', [`--etcd-servers=${overlayStoreUrl}`])
    try {
      await expectRefusal(lab, fleetd.log, 'etcd_servers')
      await fleetd.stop()
      fleetd = startFleetd(lab, 2, 'vxlan', [`--etcd-servers=v3+${overlayStoreUrl}`])
      await join(lab.host(2), fleetd)
      await untilReachable(lab)
    } finally {
      await fleetd.stop('SIGKILL')
    }
  })
})
