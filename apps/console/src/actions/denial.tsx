import type { ReactNode, RefObject } from 'react'
import { Tooltip, TooltipTrigger } from 'react-aria-components'

type DenialProps = { readonly button: RefObject<HTMLButtonElement | null>; readonly text: string }

/** Why a button is disabled. It loads on demand, because React Aria's overlays are larger than most screens. */
export const Denial = ({ button, text }: DenialProps): ReactNode => (
  <TooltipTrigger isOpen>
    <Tooltip className="denial" offset={6} triggerRef={button}>
      {text}
    </Tooltip>
  </TooltipTrigger>
)
