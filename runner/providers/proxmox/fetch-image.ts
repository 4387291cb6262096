import { Problem } from '../../../src/core/base/problem.ts'
import { pending, waitFor } from '../../clients/wait-for.ts'
import type { Action } from '../../executor/action.ts'
import type { Lan } from '../../lan/lan.ts'
import { isTaskRunning, taskOptions } from './running-tasks.ts'
import { proxmoxApi } from './connect.ts'

/** Allows for 700 MB over a slow connection, after waiting for another download on the same node. */
const TIMEOUT_MS = 45 * 60_000

export const fetchImage: Action<'fetch-image', Lan> = {
  timeoutMs: TIMEOUT_MS,
  async check({ connection, node, storage, file }, lan) {
    return (await proxmoxApi(lan, connection).images(node, storage)).includes(file) ? 'done' : 'needed'
  },
  async apply({ connection, node, storage, url, file, checksum }, lan, context) {
    const api = proxmoxApi(lan, connection)
    const content = await api.storageContent(storage)
    if (content.length > 0 && !content.includes('import'))
      throw new Problem({
        code: 'proxmox.no-import',
        what: `storage "${storage}" does not allow the content type "import"`,
        remedy: `Run as root on ${node}: pvesm set ${storage} --content ${[...content, 'import'].join(',')}`,
        retry: 'later',
      })
    // The response to an earlier request may have been lost, so wait for any running download of this file.
    await waitFor(lan.clock, context, async () =>
      (await isTaskRunning(api, node, 'download', file))
        ? pending(`waiting for ${node} to download ${file}`)
        : undefined,
    )
    if ((await api.images(node, storage)).includes(file)) return
    context.progress(`downloading ${url} on ${node}`)
    await api.change(
      'POST',
      `/nodes/${node}/storage/${storage}/download-url`,
      {
        content: 'import',
        url,
        filename: file,
        ...(checksum === undefined ? {} : { checksum: checksum.value, 'checksum-algorithm': checksum.algorithm }),
      },
      taskOptions(lan, context),
    )
  },
}
