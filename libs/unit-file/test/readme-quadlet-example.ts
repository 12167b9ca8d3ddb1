import { translateQuadlet } from '@cluster/unit-file'

const { services, problems } = translateQuadlet([
  { path: 'web.container', text: '[Container]\nImage=docker.io/library/nginx\nVolume=pages.volume:/srv\n' },
  { path: 'pages.volume', text: '[Volume]\n' },
  { path: 'db.container', text: '[Container]\nImage=docker.io/library/redis\nPublishPorts=6379:6379\n' },
])
for (const { name, needs, text } of services) console.log(name, `[${needs.join()}]`, /ExecStart=.*/.exec(text)?.[0])
for (const { path, line, message, remedy } of problems) console.log(`${path}:${line}: ${message}; ${remedy}`)
