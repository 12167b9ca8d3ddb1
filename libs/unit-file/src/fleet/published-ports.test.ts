import { expect, it } from 'vitest'
import { findPublishedPorts } from './published-ports.ts'

it.each([
  ['docker run -p 8099:80 nginx', ['8099/tcp']],
  ['docker run -p8099:80 --publish=53:53/udp nginx', ['8099/tcp', '53/udp']],
  ['podman run --publish 127.0.0.1:8099:80 --publish [::1]:81:80 nginx', ['127.0.0.1:8099/tcp', '[::1]:81/tcp']],
  ['docker run -p 0.0.0.0:80:80 -p 80:81 nginx', ['80/tcp']],
  ['docker run -p 8000-8002:9000-9002 nginx', ['8000/tcp', '8001/tcp', '8002/tcp']],
  ['docker run -p %i:80 nginx', ['8080/tcp']],
  ['/bin/sh -c "exec docker run -p 80:80 nginx"', ['80/tcp']],
  ['podman pod create --publish 8099:80 --name shop', ['8099/tcp']],
  ['docker run -p 80 -p 127.0.0.1::80 -p 0:80 -p $PORT:80 -p 8000-8010:80 nginx', []],
  ['podman create -p 80:80 nginx', ['80/tcp']],
  ['docker run -dp [::]:80:80 nginx', ['80/tcp']],
  ['docker run -tp 80:80 nginx', ['80/tcp']],
  ['docker run --net=host -p 80:80 nginx', []],
  ['docker run --network host -p 80:80 nginx', []],
  ['docker run redis redis-server -p 80:80', []],
  ['/usr/bin/socat -p 80:80', []],
])('%s publishes %j', (value, ports) => {
  expect(findPublishedPorts('web@8080.service', [{ section: 'Service', name: 'ExecStart', value }])).toEqual(ports)
})

it.each(['ExecStartPre', 'ExecStart', 'ExecStartPost'])('a container of %s= publishes its ports', (name) => {
  const value = 'nerdctl run --network back \\\n  -p=80:80 nginx'
  expect(findPublishedPorts('web.service', [{ section: 'Service', name, value }])).toEqual(['80/tcp'])
})
