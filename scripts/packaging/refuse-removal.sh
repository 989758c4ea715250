#!/bin/sh
# Refuses to remove the package from a site or gateway, whose services could not restart without it. An upgrade
# touches nothing that runs: services keep the old version until they are reloaded.
# For a removal, dpkg passes "remove", and rpm passes 0, the number of versions that would remain.
set -e
case "$1" in remove | 0) ;; *) exit 0 ;; esac
for unit in outlast-agent outlast-balancer outlast-eastwest; do
  [ -e "/etc/systemd/system/$unit.service" ] || continue
  echo "outlast: STILL_INSTALLED this machine is installed as a site, gateway or tunnel host, and its services need this package" >&2
  echo "at: /etc/systemd/system/$unit.service" >&2
  echo "do: run 'outlast uninstall', which keeps the data; then remove the package" >&2
  exit 1
done
