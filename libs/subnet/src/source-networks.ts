/** Validates the networks that an operator admits to the overlay. */
import { formatNet4, parseNet4 } from './ip-net.ts'

/** Describes the first text that is not an IPv4 network. Host bits are refused, as they suggest a wrong length. */
export function findSourceNetworkProblem(texts: readonly string[]): string | undefined {
  const wrong = texts.find((text) => {
    const net = parseNet4(text)
    return net === undefined || formatNet4(net) !== text
  })
  return wrong === undefined
    ? undefined
    : `expected IPv4 networks such as 192.168.7.0/24 or 192.168.7.9/32, not ${JSON.stringify(wrong)}`
}
