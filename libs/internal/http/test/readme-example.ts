import { createHttpClient, emptyResponse, jsonResponse, readText, serve } from '@cluster/http'

const listener = await serve(
  async ({ method, path, body }) =>
    method === 'PUT'
      ? jsonResponse(201, { path, note: await readText(body, { sizeBytesMax: 1024 }) })
      : emptyResponse(404),
  { listen: { kind: 'tcp', host: '127.0.0.1', port: 0 } },
)
const client = createHttpClient()

const url = `${listener.url}/machines/m1/notes`
const noted = await client.fetch({ url, method: 'PUT', body: 'moved to rack 7', timeToHeadersMs: 1000 })
console.log(noted.status, await readText(noted.body))

const unknown = await client.fetch({ url: `${listener.url}/nothing` })
console.log(unknown.status)
unknown.discard()

await client.close()
await listener.close(1000)
