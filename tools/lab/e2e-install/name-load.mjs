// Asks a name of the cluster ten times a second until /run/enough exists, and repeats no request:
//   node name-load.mjs NAME PORT ANSWER
// It prints one line of JSON for each request: its time, its address, and an error unless the answer was right.
import { lookup } from 'node:dns/promises'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { get } from 'node:http'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'

const [name, port, answer] = process.argv.slice(2)

async function ask(turn) {
  const result = { atMs: Date.now() }
  try {
    const addresses = (await lookup(name, { all: true, family: 4 })).map(({ address }) => address).sort()
    result.address = addresses[turn % addresses.length]
    const options = { host: result.address, port, agent: false, signal: AbortSignal.timeout(20_000) }
    const body = await text((await once(get(options), 'response'))[0])
    if (body !== answer) throw new Error(`the answer is ${body}`)
  } catch (error) {
    result.error = error.message
  }
  console.log(JSON.stringify(result))
}

for (let turn = 0; !existsSync('/run/enough'); turn++) {
  void ask(turn)
  await sleep(100)
}
