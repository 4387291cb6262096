# Undoes the masking of automatic updates and swap.

source ./updates.sh
# Swap is enabled again at the next boot.
systemctl unmask swap.target >/dev/null 2>&1 || true
