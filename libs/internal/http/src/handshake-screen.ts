/**
 * Reads a peer's side of a TLS handshake one record ahead of OpenSSL, and refuses certificates that would be costly for
 * it. OpenSSL parses and verifies all that a peer sends, synchronously, before any check of ours can run.
 *
 * The screen only refuses. It never makes a peer trusted, and OpenSSL gets the records unchanged.
 */
import { type CipherGCMTypes, createDecipheriv, createHmac } from 'node:crypto'
import type { TLSSocket } from 'node:tls'
import { chainLengthMax, screenCertificate } from '@cluster/pki/internal'
import { describeError, isClusterError } from '@cluster/prelude'
import { type CiphertextTap, tapCiphertext } from './tls-internals.ts'

/** Why the screen has ended a handshake. */
export type HandshakeRefusal = 'weak-key' | 'malformed' | 'too-large' | 'protocol'

/** The error with which the screen destroys a socket. It is shaped like Node's verification errors: see `toHttpError`. */
export class HandshakeRefusedError extends Error {
  readonly code = 'ERR_TLS_HANDSHAKE_REFUSED'
  readonly kind: HandshakeRefusal
  readonly hint: string

  constructor(kind: HandshakeRefusal, message: string) {
    super(message)
    this.kind = kind
    this.hint = hints[kind]
  }
}

const hints: Readonly<Record<HandshakeRefusal, string>> = {
  'weak-key': 'issue the certificate for a new key; ECDSA P-256 suits everything',
  malformed: 'issue the certificate again, for example with cactl',
  'too-large': 'send only the certificate and its intermediates',
  protocol: 'check that the other side speaks TLS 1.2 or 1.3',
}

// RFC 8446 §5.1, §4 and RFC 5246 §6.2.3, §7.4.
const recordHeaderBytes = 5
const recordBytesMax = 2 ** 14 + 2048
const recordTypes = { changeCipherSpec: 20, handshake: 22, applicationData: 23 }
const messageHeaderBytes = 4
const certificateMessage = 11
/** HelloRequest, ClientHello, ServerHello, EncryptedExtensions and CertificateRequest. */
const messagesBeforeCertificate = [0, 1, 2, 8, 13]
/** NewSessionTicket, ServerHelloDone, ClientKeyExchange and Finished: after each, OpenSSL accepts no certificate. */
const messagesAfterCertificate = [4, 14, 16, 20]
/** A record counts as at least this many bytes, because even an empty one has to be decrypted. */
const recordCostBytesMin = 128

const cipherSuites = {
  TLS_AES_128_GCM_SHA256: { cipher: 'aes-128-gcm', hash: 'sha256', keyBytes: 16 },
  TLS_AES_256_GCM_SHA384: { cipher: 'aes-256-gcm', hash: 'sha384', keyBytes: 32 },
  TLS_CHACHA20_POLY1305_SHA256: { cipher: 'chacha20-poly1305', hash: 'sha256', keyBytes: 32 },
} as const

/** The cipher suites of TLS 1.3 that the screen can read, and so the only ones that may be negotiated. */
export const screenedCipherSuites: readonly string[] = Object.keys(cipherSuites)

export type HandshakeScreenOptions = {
  /** The side whose records are read. */
  readonly peer: 'client' | 'server'
  /** The most bytes that the peer may send in the handshake. */
  readonly bytesMax: number
  /** Called when bytes have arrived. The caller decides when `deliverRecord` processes them. */
  readonly onData: () => void
}

/** Holds back what a connected socket receives, and gives it to OpenSSL record by record. */
export class HandshakeScreen {
  readonly tap: CiphertextTap
  readonly #socket: TLSSocket
  readonly #bytesMax: number
  #received: Buffer = Buffer.alloc(0)
  /** The start of a handshake message that is not complete yet. */
  #messages: Buffer = Buffer.alloc(0)
  #handshakeBytes = 0
  #secret: Buffer | undefined
  #decrypt: ((record: Buffer) => Buffer) | undefined
  #isPastCertificates = false
  #isSecure = false

  constructor(socket: TLSSocket, { peer, bytesMax, onData }: HandshakeScreenOptions) {
    this.#socket = socket
    this.#bytesMax = bytesMax
    // TLS 1.3 encrypts certificates. OpenSSL reports the secret while it processes the peer's hello.
    const label = `${peer.toUpperCase()}_HANDSHAKE_TRAFFIC_SECRET`
    socket.on('keylog', (line: Buffer) => {
      const [name, , secret = ''] = line.toString('latin1').trim().split(' ')
      if (name === label) this.#secret = Buffer.from(secret, 'hex')
    })
    socket.once('secure', () => {
      this.#isSecure = true
    })
    this.tap = tapCiphertext(socket, (chunk) => {
      this.#received = this.#received.length === 0 ? chunk : Buffer.concat([this.#received, chunk])
      onData()
    })
  }

  /** Whether OpenSSL has got the peer's certificates, or would accept none any more. */
  get isPastCertificates(): boolean {
    return this.#isPastCertificates
  }

  /** Whether `deliverRecord` has something to do. */
  get hasRecord(): boolean {
    const received = this.#received
    if (this.#socket.destroyed || received.length < recordHeaderBytes) return false
    return !isRecordHeader(received) || hasWholeRecord(received)
  }

  /** Gives the next record to OpenSSL, or destroys the socket with a `HandshakeRefusedError`. Needs `hasRecord`. */
  deliverRecord(): void {
    const received = this.#received
    if (!isRecordHeader(received)) {
      // From the header alone OpenSSL tells what the peer speaks instead, such as HTTP, and fails with that error.
      this.tap.deliver(received.subarray(0, recordHeaderBytes))
      this.#socket.destroy(new HandshakeRefusedError('protocol', 'it has sent data that is not a TLS record'))
      return
    }
    let end = recordBytesOf(received)
    const isScreened = !this.#isPastCertificates
    try {
      if (!this.#isSecure) this.#count(end)
      if (isScreened) this.#screenRecord(received.subarray(0, end))
    } catch (error) {
      this.#socket.destroy(toRefusedError(error))
      return
    }
    // The certificates go together with the records behind them. If OpenSSL has to wait for more after it has found a
    // bad signature, it fails with an obscure error instead of giving its verdict on the chain.
    while (isScreened && this.#isPastCertificates && hasWholeRecord(received.subarray(end))) {
      const next = end + recordBytesOf(received.subarray(end))
      if (next > this.#bytesMax) break
      end = next
    }
    this.#received = end === received.length ? Buffer.alloc(0) : received.subarray(end)
    this.tap.deliver(received.subarray(0, end))
  }

  /** Gives OpenSSL all that is held back, and the connection itself. Needs `isPastCertificates`. */
  remove(): void {
    this.tap.remove()
    this.tap.deliver(this.#received)
    this.#received = Buffer.alloc(0)
  }

  #count(recordBytes: number): void {
    this.#handshakeBytes += Math.max(recordBytes, recordCostBytesMin)
    if (this.#handshakeBytes > this.#bytesMax)
      throw new HandshakeRefusedError('too-large', `its handshake is larger than ${this.#bytesMax} bytes`)
  }

  #screenRecord(record: Buffer): void {
    this.#messages = Buffer.concat([this.#messages, this.#handshakeBytesOf(record)])
    while (!this.#isPastCertificates && this.#messages.length >= messageHeaderBytes) {
      const type = this.#messages.readUInt8(0)
      const end = messageHeaderBytes + this.#messages.readUIntBE(1, 3)
      if (this.#messages.length < end) return
      // Every other message is refused, because it may hold certificates in another form, such as compressed.
      if (type === certificateMessage) this.#screenChain(this.#messages.subarray(messageHeaderBytes, end))
      else if (!messagesBeforeCertificate.includes(type) && !messagesAfterCertificate.includes(type))
        throw new HandshakeRefusedError('protocol', `it has sent an unexpected handshake message of type ${type}`)
      this.#isPastCertificates = !messagesBeforeCertificate.includes(type)
      this.#messages = this.#messages.subarray(end)
    }
    if (!this.#isPastCertificates) return
    this.#messages = Buffer.alloc(0)
    this.#decrypt = undefined
  }

  /** The part of the handshake messages that a record carries. */
  #handshakeBytesOf(record: Buffer): Buffer {
    const [type] = record
    if (type !== recordTypes.handshake && type !== recordTypes.applicationData) return Buffer.alloc(0)
    // OpenSSL skips early data that it cannot read. The screen refuses it, so that both always read the same messages.
    if ((type === recordTypes.handshake) !== (this.#secret === undefined))
      throw new HandshakeRefusedError('protocol', 'it has sent a record that does not belong to the handshake')
    if (this.#secret === undefined) return record.subarray(recordHeaderBytes)
    this.#decrypt ??= createRecordDecrypter(this.#socket.getCipher().standardName, this.#secret)
    // The content is followed by its type, and then by zeros (RFC 8446 §5.2).
    const inner = this.#decrypt(record)
    const typeAt = inner.findLastIndex((byte) => byte !== 0)
    return inner[typeAt] === recordTypes.handshake ? inner.subarray(0, typeAt) : Buffer.alloc(0)
  }

  /** Screens a Certificate message. TLS 1.3 adds a context before the list, and extensions after each certificate. */
  #screenChain(message: Buffer): void {
    const isTls13 = this.#secret !== undefined
    let [list] = splitVector(isTls13 ? splitVector(message, 1)[1] : message, 3)
    for (let count = 1; list.length > 0; count += 1) {
      if (count > chainLengthMax)
        throw new HandshakeRefusedError('too-large', `it has sent more than ${chainLengthMax} certificates`)
      const [der, rest] = splitVector(list, 3)
      screenCertificate(der)
      list = isTls13 ? splitVector(rest, 2)[1] : rest
    }
  }
}

const isRecordHeader = (bytes: Buffer): boolean =>
  bytes.readUInt8(0) >= recordTypes.changeCipherSpec &&
  bytes.readUInt8(0) <= recordTypes.applicationData &&
  bytes[1] === 3 &&
  bytes.readUInt16BE(3) <= recordBytesMax

const recordBytesOf = (bytes: Buffer): number => recordHeaderBytes + bytes.readUInt16BE(3)

const hasWholeRecord = (bytes: Buffer): boolean =>
  bytes.length >= recordHeaderBytes && isRecordHeader(bytes) && bytes.length >= recordBytesOf(bytes)

/** Splits off a vector whose length is in its first `lengthBytes` bytes (RFC 8446 §3.4). */
function splitVector(bytes: Buffer, lengthBytes: number): readonly [content: Buffer, rest: Buffer] {
  const end = lengthBytes + bytes.readUIntBE(0, lengthBytes)
  if (end > bytes.length) throw new RangeError('a length goes beyond the end of its message')
  return [bytes.subarray(lengthBytes, end), bytes.subarray(end)]
}

/** Returns a function that decrypts the records of one traffic secret, in their order (RFC 8446 §5.3, §7.3). */
function createRecordDecrypter(suiteName: string, secret: Buffer): (record: Buffer) => Buffer {
  const [, suite] = Object.entries(cipherSuites).find(([name]) => name === suiteName) ?? []
  if (suite === undefined) throw new RangeError(`the cipher suite ${suiteName} is not known`)
  // HKDF-Expand-Label, of which one block is enough. Node's HKDF cannot expand without extracting first.
  const expand = (label: string, length: number): Buffer =>
    createHmac(suite.hash, secret)
      .update(Buffer.concat([Buffer.of(0, length, label.length), Buffer.from(label), Buffer.of(0, 1)]))
      .digest()
      .subarray(0, length)
  const [key, iv] = [expand('tls13 key', suite.keyBytes), expand('tls13 iv', 12)]
  const options = { authTagLength: 16 }
  let sequenceNumber = 0n
  return (record) => {
    const nonce = Buffer.from(iv)
    nonce.writeBigUInt64BE(iv.readBigUInt64BE(4) ^ sequenceNumber++, 4)
    // All three ciphers have the interface of GCM.
    const decipher = createDecipheriv(suite.cipher as CipherGCMTypes, key, nonce, options)
    const body = record.subarray(recordHeaderBytes)
    decipher.setAAD(record.subarray(0, recordHeaderBytes)).setAuthTag(body.subarray(-options.authTagLength))
    return Buffer.concat([decipher.update(body.subarray(0, -options.authTagLength)), decipher.final()])
  }
}

function toRefusedError(error: unknown): HandshakeRefusedError {
  if (error instanceof HandshakeRefusedError) return error
  const reason = describeError(error).join('; ')
  if (isClusterError(error, 'pki/weak-key'))
    return new HandshakeRefusedError('weak-key', `a certificate has a weak key: ${error.message}`)
  if (isClusterError(error, 'pki/malformed'))
    return new HandshakeRefusedError('malformed', `a certificate cannot be read: ${error.message}`)
  return new HandshakeRefusedError('protocol', `its handshake cannot be read: ${reason}`)
}
