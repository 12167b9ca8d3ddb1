/** The firewall of docs/several-places.md, against the port forwarding of podman and docker. */
import { expect, it } from 'vitest'
import { containerEngines } from '../src/containers/engine.ts'
import { runInNetwork } from '../src/network.ts'
import { until } from '../src/until.ts'
import { closePublicInterface, openGuideLab } from './guide.ts'

const [publicAddress, meshAddress] = ['203.0.113.11', '10.0.0.11']

const get = (target: string): string =>
  `curl --silent --noproxy '*' --connect-timeout 2 --output /dev/null http://${target}/ && echo open || echo closed`

it.each(containerEngines)(
  'a port that %s publishes is closed to the internet, and open to the mesh',
  async (engine) => {
    await using guideLab = await openGuideLab(2, [], engine, undefined, 'mesh')
    const { lab, sh } = guideLab
    const fromOutside = async (target: string) => (await runInNetwork(lab.names, 'sh', ['-c', get(target)])).trim()
    async function publish(): Promise<void> {
      // Quadlet turns PublishPort= into --publish.
      await sh('m1', `${engine} run --detach --publish 5432:80 --publish 80:80 docker.io/library/nginx`)
      await until(() => sh('m1', get(`${meshAddress}:5432`)), {
        what: 'the published port',
        is: (port) => port === 'open\n',
      })
    }
    // A neighbour at the provider can send packets for any address to the public interface.
    await runInNetwork(lab.names, 'ip', ['route', 'add', meshAddress, 'via', publicAddress])
    const targets = [`${publicAddress}:5432`, `${meshAddress}:5432`, `${publicAddress}:80`]
    const scan = () => Promise.all(targets.map(fromOutside))

    await publish()
    await sh(
      'm1',
      `nft 'table inet usual { chain input { type filter hook input priority 0; tcp dport 5432 drop; }; }'`,
    )
    expect(await scan()).toEqual(['open', 'open', 'open'])
    await sh('m1', 'nft delete table inet usual')

    await closePublicInterface(guideLab, 'm1')
    expect(await scan()).toEqual(['closed', 'closed', 'open'])
    expect(await sh('m2', get(`${meshAddress}:5432`))).toBe('open\n')
    // The lab's registry stands for the internet.
    await sh('m1', `timeout 20 ${engine} run --rm docker.io/library/busybox wget -qO- http://172.30.0.1/v2/`)

    await lab.kill('m1')
    await lab.boot('m1')
    await publish()
    expect(await scan()).toEqual(['closed', 'closed', 'open'])
  },
)
