/** The overlay inside fleetd: one machine keeps the store itself, the other asks it; both are in one network. */
import { expect, it } from 'vitest'
import { until } from '../src/until.ts'
import { join, startFleetd } from './fleetd-host.ts'
import { describeOverlay, longTimeout, openLab } from './open-lab.ts'

const ownStore = 'http://10.78.0.11:2379'

describeOverlay('fleetd --overlay', () => {
  it.each([
    ['vxlan', 62],
    ['udp', 60],
  ])('%s makes the network, and packets pass between machines', async (overlay, ttl) => {
    await using lab = await openLab([1, 2])
    const [one, two] = [lab.host(1), lab.host(2)]
    const first = startFleetd(lab, 1, overlay, [
      `--store-dir=${lab.folder}/embedded`,
      `--store-listen=${new URL(ownStore).host}`,
      '--insecure-allow-network',
    ])
    const second = startFleetd(lab, 2, overlay, [`--etcd-servers=${ownStore}`])
    try {
      await Promise.all([join(one, first), join(two, second)])
      expect(one.variable('FLANNEL_NETWORK')).toBe('10.6.0.0/16')
      await until(() => one.ping(two.containerAddress()), {
        what: 'packets pass',
        is: ({ ok }) => ok,
      })
      expect(await two.ping(one.containerAddress(), longTimeout)).toEqual({ ok: true, ttl })
      await Promise.all([first.stop(), second.stop()])
      // What was made stays when fleetd ends, but for the tunnel that is inside it.
      expect(await two.ping(one.containerAddress())).toMatchObject({ ok: overlay !== 'udp' })
    } finally {
      await Promise.all([first.stop('SIGKILL'), second.stop('SIGKILL')])
    }
  })
})
