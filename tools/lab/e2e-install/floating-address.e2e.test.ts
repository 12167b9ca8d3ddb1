/** An extra address that moves between machines. Its holder lists it first, and prefers it as a source. */
import { expect, it } from 'vitest'
import { runInNetwork } from '../src/network.ts'
import { floatingAddress, moveFloatingAddress } from '../src/shapes.ts'
import { refusalOf, untilListedAt } from './addresses.ts'
import { type GuideLab, lastLine } from './guide.ts'
import { orderFromOutside, testGuidesOn } from './shape-scenario.ts'
import { untilWell } from './units.ts'

const joined = ['172.30.0.11', '172.30.0.12', '172.30.0.13', '172.30.0.14']

/** Puts a machine's own address behind `first`, which becomes the source of its connections. */
const prefer = ({ sh }: GuideLab, machine: string, first: string): Promise<string> =>
  sh(
    machine,
    `ip -4 address flush dev host0; ip address add ${first} dev host0
    ip address add 172.30.0.1${machine.slice(1)}/24 dev host0
    ip route replace 172.30.0.0/24 dev host0 src ${first.split('/')[0]}; ip route replace default via 172.30.0.1`,
  )

testGuidesOn('floating-address', {
  agents: 1,
  async prepare(cluster) {
    await prefer(cluster, 'm1', '172.30.0.100/24')
    expect(await refusalOf(cluster, 'm1', 'fleetctl cluster init')).toContain('172.30.0.100, 172.30.0.11')
    // With these, the pasted commands work as they are.
    await prefer(cluster, 'm1', `${floatingAddress}/32`)
    await prefer(cluster, 'm2', '172.30.0.102/32')
    await prefer(cluster, 'm4', '172.30.0.104/32')
  },
  whileServing(cluster) {
    it('connections to the store come from the joined addresses, so a move of the floating one stops no unit', async () => {
      const { lab, sh } = cluster()
      const invocations = () =>
        Promise.all(lab.machines.map(({ name }) => sh(name, "systemctl show -p InvocationID 'web@*' db.service")))
      const before = await invocations()
      for (const holder of ['m2', 'm4']) {
        await moveFloatingAddress(lab, holder)
        await sh(
          holder,
          `for host in 11 13; do ip route replace 172.30.0.$host dev host0 src ${floatingAddress}; done
          systemctl restart fleetd`,
        )
        await untilWell(cluster(), 'm1')
        const sockets = await sh(holder, "ss -Htn state established '( dport = 2379 or dport = 2380 )'")
        expect(sockets).toContain(`172.30.0.1${holder.slice(1)}:`)
        expect(sockets).not.toContain(floatingAddress)
      }
      await moveFloatingAddress(lab, 'm1')
      const url = `http://${floatingAddress}/`
      expect(await runInNetwork(lab.names, 'curl', ['--silent', '--noproxy', '*', url])).toBe('Shop 1\n')
      await untilListedAt(cluster(), joined)
      await untilWell(cluster(), 'm1')
      expect(await invocations()).toEqual(before)
    })

    it('a machine with two addresses in one subnet keeps its own, and readdress does not guess', async () => {
      const { sh } = cluster()
      await prefer(cluster(), 'm4', '172.30.0.100/24')
      expect(await refusalOf(cluster(), 'm4', 'fleetctl machine readdress')).toContain('may be a floating address')
      await sh('m4', lastLine(await sh('m1', 'fleetctl token create')))
      await sh('m4', 'systemctl restart fleetd')
      await untilListedAt(cluster(), joined)
      await untilWell(cluster(), 'm1')
      await orderFromOutside(cluster(), 'a saucer')
    })
  },
})
