import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'

const page = readFileSync(new URL('page.txt', import.meta.url))
createServer((request, response) => response.end(request.url === '/healthz' ? 'ok' : page)).listen(process.env.PORT)
