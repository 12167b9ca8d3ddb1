import { describeStep, planCloudConfig } from '@cluster/cloud-config'

const document = `#cloud-config
hostname: core-01
coreos:
  fleet:
    public-ip: $private_ipv4
  units:
    - name: fleet.service
      comand: start`

const { findings, steps } = planCloudConfig(document, { addresses: { private_ipv4: '192.0.2.7' } })
for (const { line, message, remedy } of findings) console.log(`line ${line}: ${message}: ${remedy}`)
for (const step of steps) console.log('-', describeStep(step))
