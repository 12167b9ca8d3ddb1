/** Applications whose second revision fails, each in another way, and a packaged cluster that can run them. */
import { type GuideLab, installPackages, openPackagedCluster } from './guide.ts'

export type FailingDeployment = {
  /** The directory, and the name of the application. */
  readonly name: string
  /** The files of the revision that fails. They replace those of `workingFiles`. */
  readonly files: Readonly<Record<string, string>>
  /** What the reason or the excerpt must say. */
  readonly cause: RegExp
  /** What only the whole output of the run has. */
  readonly detail: RegExp
}

const node = '/usr/lib/cluster/node/bin/node'

const service = (command: string, settings = '', fleet = ''): string =>
  `[Service]\nExecStart=${command}\n${settings}\n[X-Fleet]\nReplicas=1\nMaxSurge=1\nMinReadySec=4\n${fleet}`

/** A revision that runs a program of one file. */
const withProgram = (name: string, runner: string, file: string, text: string, settings = '', fleet = '') => ({
  [`${name}@.service`]: service(`${runner} \${FLEET_FILES}/${file}`, settings, `File=${file}\n${fleet}`),
  [file]: text,
})

/** journald is podman's usual log driver, but not that of the lab. */
const container = (command: string): string =>
  `[Container]\nImage=docker.io/library/busybox\nNetwork=none\nRunInit=yes\nLogDriver=journald\nExec=${command}\n[X-Fleet]\nReplicas=1\nMaxSurge=1\nMinReadySec=4`

const server = (body: string, port = 'process.env.PORT'): string =>
  `import { createServer } from 'node:http'\nconsole.log('starting')\ncreateServer((_, reply) => { ${body} }).listen(${port})`

export const failingDeployments: readonly FailingDeployment[] = [
  {
    name: 'module',
    files: withProgram('module', node, 'main.mjs', "import 'left-pad'", 'Restart=always'),
    cause: /Cannot find package 'left-pad'/,
    detail: /at packageResolve/,
  },
  {
    name: 'python',
    files: withProgram('python', '/usr/bin/python3.11', 'main.py', 'import flask'),
    cause: /ModuleNotFoundError: No module named 'flask'/,
    detail: /Traceback/,
  },
  {
    name: 'password',
    files: withProgram(
      'password',
      '/bin/sh -e',
      'start',
      'export PGPASSWORD="$(cat "$CREDENTIALS_DIRECTORY/db")"\necho "connecting with $PGPASSWORD"\nseq 5\npsql -h 127.0.0.1 -U postgres',
      '',
      'Secret=db',
    ),
    cause: /password authentication failed for user "postgres"/,
    detail: /connecting with \[secret\]/,
  },
  {
    name: 'port',
    files: withProgram('port', node, 'main.mjs', server('', "5432, '127.0.0.1'")),
    cause: /EADDRINUSE: address already in use 127.0.0.1:5432/,
    detail: /syscall: 'listen'/,
  },
  {
    name: 'heap',
    files: withProgram('heap', `${node} --max-old-space-size=16`, 'main.mjs', 'for (const all = []; ; ) all.push({})'),
    cause: /JavaScript heap out of memory/,
    detail: /Last few GCs/,
  },
  {
    name: 'early',
    files: withProgram(
      'early',
      '/bin/sh',
      'start',
      'echo "ERROR: no licence"; seq -f "closing worker %.0f" 3000; exit 3',
    ),
    cause: /ERROR: no licence.*closing worker 3000/s,
    detail: /closing worker 1500\n/,
  },
  {
    name: 'http',
    files: withProgram(
      'http',
      node,
      'main.mjs',
      server("console.log(new Error('no table orders')); reply.writeHead(500).end()"),
      '',
      'Port=auto\nHealthCheck=http /healthz\nReadyTimeoutSec=8',
    ),
    cause: /GET \/healthz: 500.*no table orders/s,
    detail: /starting/,
  },
  {
    name: 'check',
    files: {
      'check@.service': service('/bin/sleep infinity', '', 'HealthCheck=exec cat /run/ready\nReadyTimeoutSec=8'),
    },
    cause: /\/run\/ready: No such file/,
    detail: /Started/,
  },
  {
    name: 'boxed',
    files: { 'boxed@.container': container('sh -c "seq 200; cat /etc/shop.conf"') },
    cause: /can't open '\/etc\/shop.conf'/,
    detail: /: 100\n/,
  },
]

/** Kills by the kernel. They need the memory controller of cgroup v2, which not every host gives to the lab. */
export const outOfMemoryDeployments: readonly FailingDeployment[] = [
  ['memory', 'exec tail /dev/zero', 'Restart=always'],
  ['child', 'tail /dev/zero; exec sleep infinity', ''],
  ['survivor', 'tail /dev/zero; sleep 1; exit 1', 'OOMPolicy=continue'],
].map(([name = '', script, settings]) => ({
  name,
  files: withProgram(name, '/bin/sh', 'start', `${script}`, `MemoryMax=32M\nMemorySwapMax=0\n${settings}`),
  cause: name === 'survivor' ? /OOM killer/ : /killed for lack of memory/,
  detail: /OOM killer/,
}))

/** The files of the first revision. */
export const workingFiles = ({ name, files }: FailingDeployment): FailingDeployment['files'] =>
  `${name}@.container` in files
    ? { [`${name}@.container`]: container('sleep 99999') }
    : { [`${name}@.service`]: service('/bin/sleep infinity') }

/** A member, and an agent that runs all units and has podman, Python and PostgreSQL. */
export async function openFailureCluster(): Promise<GuideLab> {
  const guideLab = await openPackagedCluster({ members: 1, agents: 1, engine: 'podman' })
  try {
    await installPackages(guideLab, ['m2'], 'postgresql-15', 'python3.11-minimal')
    await guideLab.sh('m2', 'pg_ctlcluster 15 main start || pg_isready')
    await guideLab.sh(
      'm1',
      'fleetctl cordon node1; fleetctl secret init; printf hunter22 | fleetctl secret set password/db',
    )
    return guideLab
  } catch (error) {
    await guideLab[Symbol.asyncDispose]()
    throw error
  }
}

/** Applies the working revision, and then the failing one. Returns what the second `apply` has printed. */
export async function deployFailure({ sh }: GuideLab, deployment: FailingDeployment): Promise<string> {
  const { name } = deployment
  const write = (files: FailingDeployment['files']): string =>
    Object.entries(files)
      .map(([path, text]) => `mkdir -p ${name}; cat >${name}/${path} <<'END'\n${text}\nEND\n`)
      .join('')
  await sh('m1', `${write(workingFiles(deployment))}fleetctl apply --yes ${name}/`)
  return await sh('m1', `${write(deployment.files)}if fleetctl apply --yes ${name}/ 2>&1; then false; fi`)
}
