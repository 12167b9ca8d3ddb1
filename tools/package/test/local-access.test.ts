import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'

it.each([
  ['fleetd.socket', /^(Listen|Socket)/, ['ListenStream=/run/fleet.sock', 'SocketMode=0660', 'SocketGroup=fleet']],
  ['kvd.env', /^ETCD_LISTEN_/, ['ETCD_LISTEN_CLIENT_URLS=unix:///run/cluster/kvd.sock']],
  ['tmpfiles.conf', /^\w+ \/run\/cluster/, ['d /run/cluster 0770 root fleet -']],
])('%s admits only root and the group fleet', (name, setting, expected) => {
  const lines = readFileSync(new URL(`../files/${name}`, import.meta.url), 'utf8').split('\n')
  expect(lines.filter((line) => setting.test(line))).toEqual(expected)
})
