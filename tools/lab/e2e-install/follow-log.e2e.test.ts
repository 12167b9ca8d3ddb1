/** `fleetctl journal -f` for a unit on an agent, whose fleetd holds the request while the log is idle. */
import { expect, it } from 'vitest'
import { until } from '../src/until.ts'
import { openPackagedCluster } from './guide.ts'

it('a held request for a log is answered with the next line', async () => {
  await using guideLab = await openPackagedCluster({ members: 1, agents: 1 })
  const { sh } = guideLab
  const machineId = await sh('m2', 'echo first >/run/say; cat /etc/machine-id')
  const unit = `[Service]\nExecStart=/usr/bin/tail -F /run/say\n[X-Fleet]\nMachineID=${machineId}`
  await sh('m1', `cat >say.service <<'END'\n${unit}END\nfleetctl start say.service`)
  await sh('m1', 'systemd-run -p StandardOutput=file:/root/read fleetctl --debug journal -f --output cat say')
  const read = () => sh('m1', 'cat read')
  await until(read, { what: 'a held request', is: (text) => /^first$[\s\S]*follow=true/m.test(text) })

  await sh('m2', 'echo second >>/run/say')
  const text = await until(read, { what: 'the new line', timeoutMs: 30_000, is: (text) => /^second$/m.test(text) })
  expect(text.match(/^(first|second)$/gm)).toEqual(['first', 'second'])
}, 600_000)
