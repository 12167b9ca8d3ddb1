import { gunzipSync } from 'node:zlib'
import { fuzz } from '@cluster/testing/support/fuzz'
import { expect } from 'vitest'
import { describeStep, planCloudConfig } from '../../src/index.ts'

fuzz(import.meta.url, {
  examples: [
    '#cloud-config\nhostname: a\nssh_authorized_keys: [k]\ncoreos:\n  etcd2:\n    name: $private_ipv4\n    proxy: on\n  fleet: &f {metadata: "a=1"}\n  units:\n    - name: a.service\n      enable: yes\n      command: start\n      content: |\n        [Service]\n        ExecStart=/bin/true\n',
    '#cloud-config\nusers:\n  - name: mia\n    groups: [sudo]\n    coreos-ssh-import-github: mia\nwrite_files:\n  - path: /etc/f\n    permissions: 0644\n    encoding: gzip+base64\n    content: H4sIAAAAAAAAA8tIzcnJ5wIAIDA6NgYAAAA=\nmanage_etc_hosts: localhost\n',
    '#cloud-config\nx: &x {group: a}\ncoreos:\n  update: {<<: *x, reboot-strategy: off}\n  oem: {id: a}\n  flannel: {interface: eth0}\n',
    '#!/bin/sh\ntrue\n',
    '{"ignition": {"version": "2.0.0"}}',
  ],
  words: [
    ...[': ', '- ', '\n', '\n  ', '\t', '{', '}', '[', ']', '"', "'", '|', '>-', '&x ', '*x', '<<: ', '? '],
    ...['---\n', '...\n', '!!binary ', '!!int ', '!!str ', '~', '0x', '1e9', '.inf', '%YAML 1.1\n', '#', '\\'],
    ...['\x85', '\xff', '\0', '__proto__: '],
    ...['users:', 'coreos:', 'units:', 'content:', 'drop-ins:', 'path: ', 'encoding: gz\n'],
  ],
  check: (text) => {
    const bytes = Buffer.from(text, 'latin1')
    const machine = { addresses: { private_ipv4: '192.0.2.7' }, gunzip: gunzipSync }
    const { kind, findings, steps } = planCloudConfig(bytes, machine)
    const lines = text.split(/\r\n|\r|\n|\x85/).length
    for (const { line, message, remedy } of findings) {
      expect(line).toBeGreaterThan(0)
      expect(line).toBeLessThanOrEqual(lines + 1)
      expect(message).not.toBe('')
      expect(remedy).not.toBe('')
    }
    const isRefused = findings.some(({ severity }) => severity === 'error')
    if (isRefused) expect(steps).toEqual([])
    return `${kind} ${findings.map((finding) => finding.kind).join(' ')} ${steps.map(describeStep).length}`
  },
})
