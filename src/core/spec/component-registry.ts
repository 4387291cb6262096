import type * as z from 'zod'
import type { ComponentSettings } from './component-settings.ts'
import type { Check, CommonDraft } from './draft.ts'

/** What the spec parser needs to know about components. `templates/components` implements it. */
export interface ComponentRegistry {
  /** The schema of `spec.components`. */
  readonly schema: z.ZodType<ComponentSettings>
  readonly check: Check<CommonDraft>
}
