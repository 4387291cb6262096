/**
 * What a step does to its machine or cluster. The planner and the safety checks go by role, never by a list of kinds, so
 * they cover a new kind of step as soon as it is defined.
 */
export type StepRole =
  /** Creates a machine's instance. */
  | 'create'
  /** Only brings a machine online. */
  | 'boot'
  /** Installs a node's software on a host. On a node, that can be an upgrade. */
  | 'prepare'
  /** Creates the cluster. The runner rejects it if the cluster turns out to exist. */
  | 'init'
  /** Adds a node to the cluster. */
  | 'join'
  /** Moves a node to another Kubernetes version. */
  | 'upgrade'
  /** Installs software in the cluster. */
  | 'install'
  /** Evicts a node's pods. */
  | 'drain'
  /** Returns a node to service. */
  | 'uncordon'
  /** Takes a node out of the cluster. */
  | 'remove'
  /** Deletes a machine's instance or wipes the host. It counts against `allow.destroys`. */
  | 'destroy'
  /** Changes something in place, and does none of the above. */
  | 'configure'
  /** Reads or waits, and changes nothing. */
  | 'observe'

/** Progress text for a step: what it acts on, and the phrases that follow while it runs and when it is done. */
export interface StepLabels {
  readonly target: string
  readonly doing: string
  readonly done: string
}

/** Everything about a kind of step except when it is planned and how it runs. */
export interface StepDefinition<Fields = unknown> {
  /** The phrases for "running" and "done", or a function of the part of the step id after the slash. */
  readonly label: readonly [doing: string, done: string] | ((target: string) => StepLabels)
  /** Typical duration on home hardware with SSDs. It is only displayed, never used as a timeout. */
  readonly seconds: number
  /** Replaces `seconds` on a control plane. */
  readonly controlPlaneSeconds?: number
  readonly role: StepRole
  /** Overrides the part that the step's file implies; see `partOf`. `any`: it runs with whichever part needs it. */
  readonly part?: 'components' | 'any'
  /** A field that only labels the step's result for people. It is left out of the plan digest. */
  readonly textField?: string
  /** Never set. It only carries the type of the step's fields. */
  readonly fields?: Fields
}

/** Defines a kind of step. The type argument lists its fields, and the doc comment becomes its reference entry. */
export function defineStep<Fields>(definition: Omit<StepDefinition, 'fields'>): StepDefinition<Fields> {
  return definition
}
