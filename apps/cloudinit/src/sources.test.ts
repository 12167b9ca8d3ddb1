import { expect, it } from 'vitest'
import { createDigitalOceanSource, createPacketSource } from './sources.ts'

const serving = (metadata: unknown) => async () => new TextEncoder().encode(JSON.stringify(metadata))

it('reads the metadata of DigitalOcean, and skips fields of the wrong type', async () => {
  const interfaces = { public: [{ ipv4: { ip_address: '203.0.113.1' }, ipv6: 6 }], private: 'none' }
  const metadata = { hostname: 7, public_keys: ['ssh-ed25519 a', 1], interfaces }
  const { hostname, keys, addresses } = (await createDigitalOceanSource('http://m').fetch(serving(metadata))) ?? {}
  expect({ hostname, keys, addresses }).toEqual({ keys: ['ssh-ed25519 a'], addresses: { public_ipv4: '203.0.113.1' } })
})

it('reads the metadata of Packet, and skips invalid addresses', async () => {
  const network = { addresses: [null, { public: false, address_family: 4, address: '10.0.0.2' }] }
  const { hostname, keys, addresses } =
    (await createPacketSource('http://m').fetch(serving({ hostname: 'a', network }))) ?? {}
  expect({ hostname, keys, addresses }).toEqual({ hostname: 'a', keys: [], addresses: { private_ipv4: '10.0.0.2' } })
})
