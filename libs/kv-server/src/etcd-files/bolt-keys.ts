/** Numbers as the keys and values of etcd's buckets, in which the order of bytes is that of the numbers. */

export function bigEndian(number: number | bigint): Buffer {
  const bytes = Buffer.allocUnsafe(8)
  bytes.writeBigUInt64BE(BigInt(number))
  return bytes
}

export const leaseKey = (id: bigint): Buffer => bigEndian(BigInt.asUintN(64, id))

/** Orders different lease IDs as their keys are ordered: a negative ID comes after all others. */
export const compareLeaseKeys = (one: bigint, other: bigint): number =>
  BigInt.asUintN(64, one) < BigInt.asUintN(64, other) ? -1 : 1
