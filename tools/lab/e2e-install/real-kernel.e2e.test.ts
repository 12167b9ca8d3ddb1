/** The package on Debian's kernel: power cuts that lose cached writes, a reboot, and units that use up the memory. */
import { randomInt } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { streamProgress } from '../src/progress.ts'
import { until } from '../src/until.ts'
import { openVirtualMachine, type VirtualMachine } from '../src/virtual-machine.ts'

let machine: VirtualMachine
beforeAll(async () => {
  machine = await openVirtualMachine(process.env, streamProgress(process.stderr))
})
afterAll(() => machine?.[Symbol.asyncDispose]())

const eventually = (command: string, pattern: RegExp): Promise<string> =>
  until(() => machine.sh(`{ ${command}; } || :`), {
    what: `${command} prints ${pattern}`,
    timeoutMs: 180_000,
    everyMs: 2000,
    is: (text) => pattern.test(text),
  })

async function cutPower(): Promise<void> {
  await machine.cutPower()
  await machine.boot()
}

/** Under emulation, an answer can take longer than the default of one second. */
const kvctl = 'kvctl --timeout 60s --total-timeout 60s'

const untilServing = (secret: string) => eventually('cat /run/shop', new RegExp(`^${secret} 3000000\\s*$`))

it('a power cut right after "cluster init" leaves a cluster', async () => {
  await machine.sh('fleetctl cluster init 127.0.0.1; systemctl enable --now fleetd')
  await cutPower()
  await eventually('fleetctl list-machines', /node1|11111111/)
})

it('a power cut right after "apply" leaves the application, with its file and its secret', async () => {
  await machine.sh(`fleetctl secret init; printf one | fleetctl secret set --yes shop/word
mkdir shop; head -c 3000000 /dev/urandom > shop/blob
cat > shop/web.service <<'END'
[Service]
ExecStart=/bin/sh -c 'echo $$(cat %d/word) $$(wc -c < \${FLEET_FILES}/blob) > /run/shop; exec sleep infinity'
[X-Fleet]
Secret=word
File=blob
MinReadySec=1
END
fleetctl apply --yes shop`)
  await cutPower()
  await untilServing('one')
})

it('a power cut right after "secret set" leaves the new value', async () => {
  await machine.sh('printf two | fleetctl secret set --yes shop/word')
  await cutPower()
  await untilServing('two')
})

it('after a reboot, the application returns by itself', async () => {
  await machine.sh('systemd-run --on-active=1 systemctl reboot')
  await machine.untilOff()
  await machine.boot()
  await untilServing('two')
})

it('a unit that leaks is killed by name, and fleetd is not starved meanwhile', async () => {
  await eventually('fleetctl engine', /node1|11111111/)
  const refaults = async () =>
    Number(
      await machine.sh(
        "sed -n 's/^workingset_refault_file //p' /sys/fs/cgroup$(systemctl show -P ControlGroup fleetd)/memory.stat",
      ),
    )
  const before = await refaults()
  const since = (await machine.sh('date +%s')).trim()
  await machine.sh(
    "printf '[Service]\\nExecStart=/usr/bin/tail /dev/zero\\n[X-Fleet]\\nMemory=64M\\n' > leak.service; fleetctl start --no-block leak",
  )
  await eventually('fleetctl events leak', /memory/)
  expect(await machine.sh(`journalctl -u fleetd --since @${since}`)).not.toMatch(
    /leads no more|not registered|heartbeat/,
  )
  // Without protection, the kernel evicts the code of fleetd, which then reads tens of thousands of pages again.
  expect((await refaults()) - before).toBeLessThan(10_000)
  await machine.sh('fleetctl destroy --yes leak')
})

it('status names memory pressure, and the unit that uses most', async () => {
  await machine.sh(
    `printf '[Service]\\nMemoryHigh=150M\\nExecStart=/usr/bin/tail /dev/zero\\n' > hog.service; fleetctl start --no-block hog`,
  )
  await eventually('fleetctl status', /node1 is under memory pressure.*hog.service used most/s)
  await machine.sh('fleetctl destroy --yes hog')
})

it('a power cut right after a restore leaves the restored cluster', async () => {
  await machine.sh(`(umask 077; fleetctl backup key > backup.key); fleetctl backup cluster.backup
${kvctl} set /after-the-backup 1
fleetctl cluster restore --yes --force --key-file backup.key cluster.backup 127.0.0.1`)
  await cutPower()
  await eventually('fleetctl list-unit-files', /web.service/)
  await eventually(`${kvctl} get /after-the-backup`, /not found/i)
})

const cuts = Array.from({ length: Number(process.env['CLUSTER_POWER_CUTS'] ?? 1) }, () => randomInt(5000, 15_000))

it.each(cuts)('a power cut after %i ms of writes loses none that was confirmed', async (afterMs) => {
  const confirmed: string[] = []
  const write = async (): Promise<never> => {
    for (;;) {
      const name = `n${afterMs}-${confirmed.length}`
      await machine.sh(
        confirmed.length % 2 === 0 ? `${kvctl} set /${name} 1` : `printf 1 | fleetctl secret set --yes cut/${name}`,
      )
      confirmed.push(name)
    }
  }
  await eventually('fleetctl secret list', /word/)
  const writing = write().catch((error: Error) => error.message)
  await delay(afterMs)
  await machine.cutPower()
  expect(await writing).toContain('the machine is down')
  await machine.boot()
  const found = await eventually(`fleetctl secret list && ${kvctl} ls / && echo complete`, /complete/)
  expect(confirmed.filter((name) => !found.includes(name))).toEqual([])
})
