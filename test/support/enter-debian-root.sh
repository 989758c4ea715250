# Mounts an overlay of a Debian root and runs a command in it. debian-root.ts starts it in new mount and PID namespaces.
#   sh enter-debian-root.sh LOWERDIR CHANGES [SOURCE TARGET]... -- COMMAND...      The changed files go to CHANGES/root.
set -e
umask 022
lower=$1 changes=$2 root=$2/mounted
shift 2
mkdir -p "$changes/root" "$changes/work" "$root"
mount -t overlay overlay -o "lowerdir=$lower,upperdir=$changes/root,workdir=$changes/work" "$root"
mount -t proc proc "$root/proc"
mount --rbind /sys "$root/sys"
mount --rbind /dev "$root/dev"
mount -t tmpfs -o mode=1777 tmpfs "$root/dev/shm"
mount -t tmpfs -o mode=1777 tmpfs "$root/tmp"
# apt reaches its archive as it does on this machine.
for file in /etc/resolv.conf /etc/hosts; do
  [ ! -e "$file" ] || cp --remove-destination "$file" "$root$file"
done
while [ "$1" != -- ]; do
  if [ -d "$1" ]; then mkdir -p "$root$2"; else mkdir -p "$(dirname "$root$2")" && touch "$root$2"; fi
  mount --rbind "$1" "$root$2"
  shift 2
done
shift
# The kernel refuses new user namespaces after chroot, but not after pivot_root.
cd "$root"
pivot_root . mnt
umount -l /mnt
cd /
# This shell remains PID 1, so that it reaps orphans and the command receives signals as usual.
"$@"
