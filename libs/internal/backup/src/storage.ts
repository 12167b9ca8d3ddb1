/** On what kind of storage a path or a volume lies. Pure. */
import { isPathWithin } from '@cluster/prelude'
import * as v from 'valibot'

export type Mount = { readonly path: string; readonly type: string }

/** Parses /proc/self/mountinfo; see proc(5). */
export const parseMounts = (text: string): readonly Mount[] =>
  text.split('\n').flatMap((line) => {
    const [path, type] = [line.split(' ')[4], line.split(' - ')[1]?.split(' ')[0]]
    const decode = (_: string, octal: string): string => String.fromCharCode(Number.parseInt(octal, 8))
    return path === undefined || type === undefined ? [] : { path: path.replace(/\\([0-7]{3})/g, decode), type }
  })

/** The mount that a path lies on: the longest match, and of equal ones the last. */
export const mountOf = (path: string, mounts: readonly Mount[]): Mount | undefined =>
  mounts
    .filter((mount) => isPathWithin(path, mount.path))
    .sort((one, other) => one.path.length - other.path.length)
    .at(-1)

/** Why a file system of this type is left out of backups; `undefined` for a local disk. */
export function whyNotLocal(type: string): string | undefined {
  if (/^(?:tmpfs|ramfs|devtmpfs)$/.test(type)) return 'is in memory'
  const network =
    /^(?:nfs4?|cifs|smb3|ceph|glusterfs|lustre|afs|9p|davfs|fuse\.(?:sshfs|glusterfs|ceph(?:-fuse)?|rclone|s3fs|juicefs|gcsfuse))$/
  return network.test(type) ? `is on a network file system (${type})` : undefined
}

/** The output of `volume inspect`, of docker and of podman. */
export const volumeInspectionSchema = v.tuple([
  v.object({
    Driver: v.string(),
    Mountpoint: v.optional(v.string(), ''),
    Options: v.nullish(v.record(v.string(), v.string()), {}),
  }),
])

export const volumeStorageSchema = v.variant('kind', [
  v.object({ kind: v.literal('directory'), path: v.string() }),
  v.object({ kind: v.picklist(['skipped', 'unsupported']), reason: v.string() }),
])

export type VolumeStorage = v.InferOutput<typeof volumeStorageSchema>

/** Where a volume has its files. One with a device is mounted only while a container uses it, so never during a pause. */
export function storageOfVolume([volume]: v.InferOutput<typeof volumeInspectionSchema>): VolumeStorage {
  const { type = '', device, o = '' } = volume.Options
  if (volume.Driver !== 'local') return { kind: 'unsupported', reason: `has the driver ${volume.Driver}` }
  const reason = whyNotLocal(type)
  if (reason !== undefined) return { kind: 'skipped', reason }
  if (device === undefined) return { kind: 'directory', path: volume.Mountpoint }
  const isBind = type === 'bind' || /(?:^|,)r?bind(?:,|$)/.test(o)
  return isBind ? { kind: 'directory', path: device } : { kind: 'unsupported', reason: `is on the device ${device}` }
}
