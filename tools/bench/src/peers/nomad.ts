/** Nomad with the driver `raw_exec` and its own service discovery. It has no TLS, which is its default. */
import { execFileSync } from 'node:child_process'
import type { Command, Machine, Machines } from './machines.ts'
import { type Application, type HealthCheck, type System, serverArguments } from './system.ts'

export const nomad: System = {
  title: 'Nomad',
  settings: ['defaults', 'tuned'],
  hasCostlyChecks: false,
  findDownloads: async () => [execFileSync('sh', ['-c', 'command -v nomad'], { encoding: 'utf8' }).trim()],
  async start(machines) {
    const { all, worker, sh } = machines
    // Each machine gets a copy of the program, because the pages of a shared file would lower its PSS. The small
    // writes are those of dpkg: large ones make large folios in the page cache, which the kernel maps as a whole.
    const install = (machine: Machine) => `dd if=download/nomad of=/usr/bin/nomad bs=32K
      chmod +x /usr/bin/nomad; mkdir /etc/nomad.d
      cat > /etc/nomad.d/nomad.hcl <<'END'\n${renderConfiguration(machines, machine)}\nEND
      cat > /etc/systemd/system/nomad.service <<'END'\n${unit}\nEND
      systemctl enable --now nomad`
    await Promise.all(all.map((machine) => sh(machine, install(machine))))
    return {
      version: await sh(worker, `nomad version | sed -n '1s/^Nomad v//p'`),
      installedBytes: Number(await sh(worker, 'stat --format %s /usr/bin/nomad')),
    }
  },
  async isHealthy(machines) {
    const nodes: readonly { Status: string }[] = JSON.parse(await askApi(machines, 'nodes'))
    const autopilot: { FailureTolerance: number } = JSON.parse(await askApi(machines, 'operator/autopilot/health'))
    return (
      nodes.filter(({ Status }) => Status === 'ready').length === machines.all.length &&
      autopilot.FailureTolerance === 1
    )
  },
  async findLeaders(machines) {
    const leader: string = JSON.parse(await askApi(machines, 'status/leader'))
    return machines.servers.filter(({ address }) => leader.startsWith(`${address}:`))
  },
  placeClient: async () => 1,
  async findInstances(client, name) {
    const { body } = await client.get({ host: '127.0.0.1', port: 4646 }, `/v1/service/${name}`)
    const services: readonly { Address: string; Port: number }[] = JSON.parse(body)
    return services.map(({ Address, Port }) => ({ host: Address, port: Port }))
  },
  daemon: 'nomad.service',
  listMachines: { words: ['nomad', 'node', 'status'] },
  write: (value) => ({ words: ['nomad', 'var', 'put', '-force', 'probe', `value=${value}`] }),
  submit: (application) => run(application, '-detach'),
  deploy: (application) => run(application),
  update: (application) => run(application),
  remove: (name) => ({ words: ['nomad', 'job', 'stop', '-detach', '-purge', name] }),
}

const askApi = ({ servers: [first], sh }: Machines, path: string): Promise<string> =>
  sh(first, `curl --fail --silent --show-error http://127.0.0.1:4646/v1/${path}`)

const run = (application: Application, ...flags: readonly string[]): Command => ({
  words: ['nomad', 'job', 'run', ...flags, `${application.name}.nomad`],
  files: { [`${application.name}.nomad`]: renderJob(application) },
})

/** The settings of Nomad's production deployment guide. */
const unit = `[Service]
ExecStart=/usr/bin/nomad agent -config /etc/nomad.d
Environment=CHECKPOINT_DISABLE=1
KillMode=process
KillSignal=SIGINT
LimitNOFILE=65536
TasksMax=infinity
Restart=on-failure
RestartSec=2

[Install]
WantedBy=multi-user.target`

/** The lab has neither Consul nor a cloud's metadata service, so Nomad does not look for them. */
function renderConfiguration({ servers }: Machines, machine: Machine): string {
  const addresses = JSON.stringify(servers.map(({ address }) => address))
  return `data_dir = "/var/lib/nomad"
disable_update_check = true
advertise {
  http = "${machine.address}"
  rpc = "${machine.address}"
  serf = "${machine.address}"
}
server {
  enabled = ${servers.includes(machine)}
  bootstrap_expect = ${servers.length}
  server_join { retry_join = ${addresses} }
}
client {
  enabled = true
  servers = ${addresses}
  network_interface = "host0"
  options = { "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean" }
}
consul {
  auto_advertise = false
  server_auto_join = false
  client_auto_join = false
}
plugin "raw_exec" {
  config { enabled = true }
}`
}

const renderCheck = ({ intervalSeconds }: HealthCheck): string => `check {
  type = "http"
  path = "/"
  interval = "${intervalSeconds}s"
  timeout = "${intervalSeconds}s"
}`

/** Tuned, an instance waits as long as one of ours does by default: `DrainSec=` and `MinReadySec=` are 5. */
const tunings = {
  defaults: { group: '', update: '' },
  tuned: { group: 'shutdown_delay = "5s"', update: 'canary = 1\nauto_promote = true\nmin_healthy_time = "5s"' },
} as const

/** Nomad reserves disk, processor and memory for each instance. With the default amounts, a hundred would not fit. */
const renderJob = ({ name, instances, version, settings, healthCheck }: Application): string => `job "${name}" {
  group "web" {
    count = ${instances}
    ${tunings[settings].group}
    spread { attribute = "\${node.unique.id}" }
    ephemeral_disk { size = 10 }
    network {
      port "http" {}
    }
    update {
      auto_revert = true
      progress_deadline = "0"
      ${healthCheck === undefined ? '' : `healthy_deadline = "${healthCheck.deadlineSeconds}s"`}
      ${tunings[settings].update}
    }
    service {
      name = "${name}"
      provider = "nomad"
      port = "http"
      ${healthCheck === undefined ? '' : renderCheck(healthCheck)}
    }
    task "web" {
      driver = "raw_exec"
      config {
        command = "/bin/busybox"
        args = ${JSON.stringify(serverArguments(version, `\${NOMAD_PORT_http}`))}
      }
      logs {
        max_files = 1
        max_file_size = 1
      }
      resources {
        cpu = 20
        memory = 32
      }
    }
  }
}
`
