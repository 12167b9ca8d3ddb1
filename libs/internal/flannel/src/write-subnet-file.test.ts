import { parseNet4 } from '@cluster/subnet/internal'
import { expect, it } from 'vitest'
import { createMemorySubnetFile } from './subnet-file.ts'
import { createSubnetFileWriter } from './write-subnet-file.ts'

it('writes the file only when its text changes, and warns about an MTU that is too small', async () => {
  const [network, subnet] = [parseNet4('10.5.0.0/16'), parseNet4('10.5.34.0/24')]
  if (network === undefined || subnet === undefined) throw new Error('the test is wrong')
  const file = createMemorySubnetFile()
  const told: string[] = []
  const writeSubnet = createSubnetFileWriter(
    file,
    { network, subnet, ipMasq: false },
    { mtuSmall: ({ mtu }) => told.push(`small ${mtu}`), subnetFileWritten: ({ mtu }) => told.push(`written ${mtu}`) },
  )
  const signal = new AbortController().signal
  for (const mtu of [1450, 1450, 500]) await writeSubnet(mtu, signal)
  expect(told).toEqual(['written 1450', 'small 500', 'written 500'])
  expect(file.text()).toContain('FLANNEL_SUBNET=10.5.34.1/24\nFLANNEL_MTU=500\n')
})
