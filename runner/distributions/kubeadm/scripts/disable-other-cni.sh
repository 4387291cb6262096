# Disables the pod network that a host had before it joins a cluster.

source ../../../host/scripts/move-cni-aside.sh
source ./remove-links.sh
