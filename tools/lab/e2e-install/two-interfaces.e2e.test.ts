/** Rented servers with a public interface, which has the default route, and a private one. */
import { expect, it } from 'vitest'
import { until } from '../src/until.ts'
import { type Capture, capturePublicTraffic } from './capture.ts'
import { expectOverlayOn } from './overlay-transfer.ts'
import { testGuidesOn } from './shape-scenario.ts'
import { untilWell } from './units.ts'

let capture: Capture

testGuidesOn('two-interfaces', {
  async prepare(cluster) {
    capture = await capturePublicTraffic(cluster)
  },
  whileServing(cluster) {
    it('a service that listens only on the private address becomes ready, on the first machine and on the others', async () => {
      const { sh } = cluster()
      await sh(
        'm1',
        `cat > private.service <<'END'
[Service]
ExecStart=/bin/sh -c 'exec busybox httpd -f -h /etc -p 10.9.0.1$$(tr -dc 0-9 < /etc/hostname):5432'
[X-Fleet]
Global=true
Port=5432
END
        fleetctl start private.service`,
      )
      await until(() => sh('m1', 'fleetctl names private --no-legend --output plain'), {
        what: 'three ready instances',
        timeoutMs: 60_000,
        is: (list) => /^(?:.*\s10\.9\.0\.1\d\s.*\sready\n){3}$/.test(list),
      })
      expect(await sh('m2', 'curl --silent node3.private.cluster.internal:5432/hostname')).toBe('node3\n')
      await untilWell(cluster(), 'm1')
    })

    it('the overlay takes the private interface and its MTU, in fleetd and in flanneld', async () => {
      const { sh } = cluster()
      await sh('m2', "echo 'overlay = vxlan' >> /etc/fleet/fleet.conf; systemctl restart fleetd")
      await sh('m3', 'timeout 90 systemctl start flanneld')
      await expectOverlayOn(cluster(), ['m2', 'm3'], { device: 'private0', mtu: 1400 })
    })

    it('nothing of all this has crossed the public interfaces', async () => {
      expect(await capture()).toEqual(['172.30.0.12 > 172.30.0.11.9'])
    })
  },
})
