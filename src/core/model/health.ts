import * as z from 'zod'

/** The longest lists, and the longest text in characters. The runner truncates anything longer. */
export const HEALTH_LIMITS = { nodes: 200, pods: 50, components: 200, text: 300 } as const

const Text = z.string().max(HEALTH_LIMITS.text)
const Percent = z.int().nonnegative()

export const ClusterHealth = z.strictObject({
  /** Percent of each node's allocatable amount. Empty without the metrics API. */
  usage: z
    .array(z.strictObject({ node: Text, cpu: Percent, memory: Percent }))
    .max(HEALTH_LIMITS.nodes)
    .readonly(),
  unhealthyPods: z
    .array(z.strictObject({ namespace: Text, name: Text, status: Text, restarts: z.int(), node: Text.exactOptional() }))
    .max(HEALTH_LIMITS.pods)
    .readonly(),
  /** Includes those that the list leaves out. */
  unhealthyPodCount: z.int().nonnegative(),
  /** Components, and the objects of the user's own engine. The healthy ones come last. */
  components: z
    .array(
      z.strictObject({
        name: Text,
        namespace: Text,
        state: z.enum(['healthy', 'degraded', 'failed', 'missing']),
        message: Text,
      }),
    )
    .max(HEALTH_LIMITS.components)
    .readonly(),
})

/** What the dashboard shows of a cluster's workloads. Escape its text before display. */
export type ClusterHealth = z.output<typeof ClusterHealth>
