import { convertProject, createProjectDirectory, loadProject } from '@cluster/compose'

const directory = createProjectDirectory({
  'compose.yaml': `services:
  db:
    image: postgres:17
    environment: [POSTGRES_PASSWORD=$PASSWORD]
    volumes: [data:/var/lib/postgresql/data]
    logging: { driver: none }
volumes:
  data:
`,
  '.env': 'PASSWORD=sesame',
})
const project = loadProject({ directory, directoryName: 'shop', file: 'compose.yaml' })
const converted = project.ok ? convertProject(project.value) : project
if (converted.ok) {
  const { files, secrets } = converted.value
  for (const { path, text } of files) console.log(path, ...(text.match(/^(?:Image|Environment|Volume)=.*/gm) ?? []))
  console.log('secrets:', ...secrets.keys())
}
for (const { path, line, message } of converted.ok ? converted.value.warnings : converted.error)
  console.log(`${path}:${line}: ${message}`)
