/** The items of `ports`, in the short and the long syntax. */
import type { Place } from '../problem.ts'
import { either, expected, fields, mapped, noEffect, parsed, type Reader, text } from './readers.ts'

export type PortRange = { readonly first: number; readonly last: number }

export type Port = {
  readonly at: Place
  /** Without brackets; empty for all addresses. */
  readonly address: string
  /** Absent: any free port. */
  readonly published: PortRange | undefined
  readonly target: PortRange
  readonly protocol: string
}

const form = '[ADDRESS:][HOST_PORT:]CONTAINER_PORT[/udp], with ports from 1 to 65535 or ranges of equal length'

function parseRange(text: string): PortRange | undefined {
  const [, from, to = from] = /^(\d{1,5})(?:-(\d{1,5}))?$/.exec(text) ?? []
  const [first, last] = [Number(from), Number(to)]
  return first >= 1 && first <= last && last <= 65_535 ? { first, last } : undefined
}

function parsePort(spec: string, at: Place): Port | undefined {
  const [, address = '', host = '', container = '', protocol = 'tcp'] =
    /^(?:(?:\[?([\da-f.:]*)\]?:)?([\d-]*):)?([\d-]+)(?:\/(tcp|udp|sctp)?)?$/.exec(spec.toLowerCase()) ?? []
  const [published, target] = [parseRange(host), parseRange(container)]
  if (target === undefined || (published === undefined && !/^0?$/.test(host))) return undefined
  const length = target.last - target.first
  const isMatched = published === undefined || length === 0 || length === published.last - published.first
  return isMatched ? { at, address, published, target, protocol } : undefined
}

const longPort = fields({
  target: text,
  published: text,
  host_ip: text,
  protocol: text,
  mode: noEffect,
  name: noEffect,
  app_protocol: noEffect,
})

export const port: Reader<Port> = either(
  parsed(form, ({ text, at }) => parsePort(text, at)),
  mapped(longPort, ({ at, host_ip, published, target, protocol }, context, node) => {
    const spec = `${host_ip?.text ?? ''}:${published?.text ?? ''}:${target?.text}/${protocol?.text ?? ''}`
    return parsePort(spec, at) ?? expected(node, 'target and published as ports from 1 to 65535', context)
  }),
)
