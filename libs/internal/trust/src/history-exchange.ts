/** `POST /join/history`: two machines exchange signed statements about their stores. See docs/formats/authority.md. */
import { randomBytes } from 'node:crypto'
import { createHttpClient, type HttpClient, readText } from '@cluster/http'
import { createHandle, type Handle, isClusterError } from '@cluster/prelude'
import * as v from 'valibot'
import { readMachineCredentials, readMachineKey } from './machine-trust.ts'
import { parseRecord } from './records.ts'
import {
  type SignedStatement,
  type Signer,
  signStatement,
  statementSchema,
  verifyStatement,
} from './signed-statement.ts'
import type { MachineCredentialStorage } from './storage.ts'
import { type MemberState, memberStateSchema } from './store-history.ts'

export const historyPath = '/join/history'
export const exchangeBytesMax = 128 * 1024
const timeoutMs = 3000

const messageSchema = v.object({
  /** In an answer: how many agents have asked this member since its start. */
  agents: v.optional(v.number()),
  /** An answer repeats that of the request, so that a recorded answer cannot be played again. */
  nonce: v.pipe(v.string(), v.maxLength(32)),
  /** Counts only from a member. */
  state: v.optional(memberStateSchema),
  /** An earlier answer of a member, which an agent passes on. */
  evidence: v.optional(statementSchema),
})

type Message = v.InferOutput<typeof messageSchema>

/** A message whose signature is verified. */
export type Received = Message & { readonly signer: Signer; readonly statement: SignedStatement }

/** A member's answer. */
export type MemberAnswer = Received & { readonly state: MemberState }

/** Sends a request to a member's join endpoint, and returns the body of its answer; undefined if it gives none. */
export type HistoryTransport = (joinUrl: string, body: string, signal?: AbortSignal) => Promise<string | undefined>

/** The transport over HTTPS. The signatures authenticate both sides, so it accepts any server certificate. */
export function createHistoryTransport(
  sourceAddress: string | undefined,
): Handle & { readonly send: HistoryTransport } {
  const client: HttpClient = createHttpClient({ tls: { insecureSkipVerify: true, sourceAddress } })
  const post: HistoryTransport = async (joinUrl, body, signal) => {
    const response = await client.fetch({
      url: `${joinUrl}${historyPath}`,
      method: 'POST',
      headers: [['Content-Type', 'application/json']],
      body,
      timeToHeadersMs: timeoutMs,
      idleTimeoutMs: timeoutMs,
      signal,
    })
    const text = await readText(response.body, { sizeBytesMax: exchangeBytesMax })
    return response.status === 200 ? text : undefined
  }
  return {
    send: (...args) => post(...args).catch((error) => (isClusterError(error) ? undefined : Promise.reject(error))),
    ...createHandle(client.close),
  }
}

/** @param links the links that this machine knows now */
export function createHistoryExchange(
  storage: Pick<MachineCredentialStorage, 'read'>,
  send: HistoryTransport,
  links: () => readonly string[] = () => [],
) {
  // Any client of the join port can start an exchange, and parsing the files would be the larger part of its cost.
  let cached: { readonly texts: string; readonly parsed: ReturnType<typeof parse> } | undefined
  const parse = async () => ({ ...(await readMachineCredentials(storage)), key: await readMachineKey(storage) })
  const credentials = async () => {
    const parts = ['certificate', 'authorities', 'revoked', 'key'] as const
    const texts = (await Promise.all(parts.map((part) => storage.read(part)))).join()
    if (cached?.texts !== texts) cached = { texts, parsed: parse() }
    return { ...(await cached.parsed), links: links() }
  }
  const seal = async (message: Message): Promise<string> => {
    const own = await credentials()
    return JSON.stringify(signStatement(JSON.stringify(message), own, own.key))
  }
  const open = async (statement: SignedStatement | undefined): Promise<Received | undefined> => {
    const signer = statement && verifyStatement(statement, await credentials())
    const message = signer && parseRecord(messageSchema, statement.text)
    if (statement === undefined || signer === undefined || message === undefined) return undefined
    const state = signer.isMember && message.state?.machine === signer.machine ? message.state : undefined
    return { ...message, state, signer, statement }
  }
  return {
    credentials,
    seal,
    open,
    /** The answer of the member at a join endpoint; undefined if none of this cluster answers there. */
    async ask(joinUrl: string, told: Omit<Message, 'nonce'>, signal?: AbortSignal): Promise<MemberAnswer | undefined> {
      const nonce = randomBytes(12).toString('hex')
      const text = await send(joinUrl, await seal({ ...told, nonce }), signal)
      const answer = await open(parseRecord(statementSchema, text))
      return answer?.state !== undefined && answer.nonce === nonce ? { ...answer, state: answer.state } : undefined
    },
  }
}
