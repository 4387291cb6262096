import type { Actions } from '../executor/action.ts'
import type { ClusterLan } from '../lan/lan.ts'
import { snapshotEtcd } from '../backup/snapshot-etcd.ts'
import { renewCertificates } from '../cluster/renew-certificates.ts'
import { distributionActions } from '../distributions/index.ts'
import { applyComponent } from '../cluster/gitops/apply-component.ts'
import { installEngine } from '../cluster/gitops/install-engine.ts'
import { pointEngine } from '../cluster/gitops/point-engine.ts'
import { removeComponent } from '../cluster/gitops/remove-component.ts'
import { removeDeployKey } from '../cluster/gitops/remove-deploy-key.ts'
import { registerDeployKey } from '../cluster/gitops/register-deploy-key.ts'
import { awaitHost } from '../host/await-host.ts'
import { awaitMig } from '../host/gpu/await-mig.ts'
import { findGpuDriver, installGpuDriver } from '../host/gpu/install-driver.ts'
import { mountDisks } from '../host/mount-disks.ts'
import { prepareHost } from '../host/prepare-host.ts'
import { rebootHostAction } from '../host/reboot/reboot-host.ts'
import { resetHost } from '../host/reset-host.ts'
import { updatePackages } from '../host/update-packages.ts'
import { awaitCluster } from '../cluster/await-cluster.ts'
import { drainNode } from '../cluster/drain-node.ts'
import { awaitEndpoint } from '../cluster/endpoint/await-endpoint.ts'
import { beginEndpointMove, finishEndpointMove } from '../cluster/endpoint/move.ts'
import { labelNode } from '../cluster/label-node.ts'
import { forgetImport, recordImport } from '../cluster/imported/record-import.ts'
import { removeNode } from '../cluster/remove-node.ts'
import { admitControlPlane } from '../cluster/admit-control-plane.ts'
import { uncordonNode } from '../cluster/uncordon-node.ts'
import { providerActions } from '../providers/index.ts'
import { moveVolume } from '../cluster/volumes/move/move-volume.ts'
import { setVolumeRetention } from '../cluster/volumes/set-retention.ts'
import { requiringMachines } from './require-machines.ts'

/** A new step kind does not compile until it has an action. */
export const actions: Actions<ClusterLan> = {
  ...requiringMachines({
    ...providerActions,
    'await-host': awaitHost,
    'prepare-host': prepareHost,
    'mount-disks': mountDisks,
    'update-packages': updatePackages,
    'reboot-host': rebootHostAction,
    'find-gpu-driver': findGpuDriver,
    'install-gpu-driver': installGpuDriver,
    ...distributionActions,
    'uncordon-node': uncordonNode,
    'move-volume': moveVolume,
    'drain-node': drainNode,
    'admit-control-plane': admitControlPlane,
    'remove-node': removeNode,
    'label-node': labelNode,
    'await-mig': awaitMig,
    'begin-endpoint-move': beginEndpointMove,
    'await-endpoint': awaitEndpoint,
    'finish-endpoint-move': finishEndpointMove,
    'snapshot-etcd': snapshotEtcd,
    'renew-certificates': renewCertificates,
    'reset-host': resetHost,
  }),
  'await-cluster': awaitCluster,
  'record-import': recordImport,
  'forget-import': forgetImport,
  'set-volume-retention': setVolumeRetention,
  'apply-component': applyComponent,
  'remove-component': removeComponent,
  'register-deploy-key': registerDeployKey,
  'install-engine': installEngine,
  'point-engine': pointEngine,
  'remove-deploy-key': removeDeployKey,
}
