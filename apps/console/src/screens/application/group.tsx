import { formatCount, type ValueOf } from '@cluster/cluster-view'
import { Link } from '@tanstack/react-router'
import { useState } from 'react'
import { ActionButton, ActionForm } from '../../actions/action-button.tsx'
import { LongName } from '../../ui/long-name.tsx'
import { SectionHead } from '../../ui/page.tsx'
import { RolloutBar } from '../../ui/rollout-bar.tsx'
import { MachineLink } from '../../ui/row-links.tsx'
import { ToneIcon } from '../../ui/status.tsx'

type GroupProps = {
  readonly application: string
  readonly group: NonNullable<ValueOf<'application'>['application']>['groups'][number]
}

/** A template with its instances, or one unit. */
export const Group = ({ application, group }: GroupProps) => (
  <section>
    <SectionHead
      title={group.label}
      detail={
        <span className="row">
          {group.instances.length > 1 && <RolloutBar progress={group.progress} />}
          {group.summary}
        </span>
      }
    >
      {group.replicas !== undefined && <Scale application={application} group={group} />}
    </SectionHead>
    <ul className="list instances">
      {group.waitsFor && (
        <li className="instances-note">
          <ToneIcon tone="waiting" />
          {group.waitsFor}
        </li>
      )}
      {group.instances.map(({ key, unit, label, role, machine, revision, isCurrent, status, detail }) => (
        <li key={key}>
          <span className="row">
            <ToneIcon tone={status.tone} />
            <Link className="truncate" to="/units/$name" params={{ name: unit }}>
              <b>
                <LongName name={label} />
              </b>
            </Link>
            {role && <span className="chip">{role}</span>}
          </span>
          <span className="instance-state">
            <span data-tone={status.tone}>{status.word}</span>
            {detail && <span className="faint"> · {detail}</span>}
          </span>
          <span className="truncate soft">{machine && <MachineLink id={machine.id}>{machine.label}</MachineLink>}</span>
          <span className="instance-revision" data-tone={isCurrent && group.progress.isUnderWay ? 'progress' : 'idle'}>
            {revision !== undefined && `revision ${revision}`}
          </span>
        </li>
      ))}
      {group.instances.length === 0 && <li className="instances-note">It has no instances.</li>}
      {group.omitted > 0 && (
        <li className="instances-note">
          <Link
            className="link"
            to={group.isGlobal ? '/units/$name' : '/units'}
            params={{ name: group.name }}
            search={group.isGlobal ? {} : { q: group.label }}
          >
            And {formatCount(group.omitted)} more
          </Link>
        </li>
      )}
    </ul>
  </section>
)

function Scale({ application, group }: GroupProps) {
  const [typed, setTyped] = useState(String(group.replicas))
  // The field follows the cluster. A key on this component would do that too, but would drop the focus.
  const [replicas, setReplicas] = useState(group.replicas)
  if (replicas !== group.replicas) {
    setReplicas(group.replicas)
    setTyped(String(group.replicas))
  }
  const count = Number(typed)
  return (
    <ActionForm className="row">
      <label className="row faint">
        Instances
        <input
          className="input scale-input"
          type="number"
          min={0}
          max={9999}
          aria-label={`Instances of ${group.label}`}
          value={typed}
          onChange={({ target }) => setTyped(target.value)}
        />
      </label>
      <ActionButton
        type="submit"
        action={{ kind: 'scale', application, group: group.name, count }}
        isDisabled={!/^\d{1,4}$/.test(typed) || count === group.replicas}
      >
        Scale
      </ActionButton>
    </ActionForm>
  )
}
