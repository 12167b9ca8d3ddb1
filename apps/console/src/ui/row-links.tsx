/**
 * Links for maps and lists, which draw hundreds. The router's `Link` matches its address against all routes when it is
 * rendered, which takes longer than the rest of a row.
 */
import { useRouter } from '@tanstack/react-router'
import type { ComponentProps } from 'react'

type AnchorProps = Omit<ComponentProps<'a'>, 'href' | 'id'>

const encode = (text: string): string => encodeURIComponent(text).replace(/%40|%3A/g, decodeURIComponent)

export function UnitLink({ name, ...props }: AnchorProps & { readonly name: string }) {
  const router = useRouter()
  const preload = () => void router.preloadRoute({ to: '/units/$name', params: { name } })
  return <a href={`#/units/${encode(name)}`} onPointerEnter={preload} {...props} />
}

export function MachineLink({ id, ...props }: AnchorProps & { readonly id: string }) {
  const router = useRouter()
  const preload = () => void router.preloadRoute({ to: '/machines/$id', params: { id } })
  return <a href={`#/machines/${encode(id)}`} onPointerEnter={preload} {...props} />
}
