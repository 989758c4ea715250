# Boots a test server: becomes systemd as PID 1, in its own namespaces, on a copy-on-write overlay of a Debian release.
#   sh boot-server.sh NAME ADDRESS LOWERDIR DISK SHARED SETUP
# DISK keeps the server's changes across reboots. SHARED is mounted at /mnt/shared. SETUP is a script that runs before systemd.
set -e
umask 022
name=$1 address=$2 lower=$3 disk=$4 shared=$5 setup=$6
root=$disk/root
mkdir -p "$disk/upper" "$disk/overlay" "$root"
mount -t overlay overlay -o "lowerdir=$lower,upperdir=$disk/upper,workdir=$disk/overlay" "$root"
mkdir -p "$root/mnt/shared"
mount --bind "$shared" "$root/mnt/shared"
mount -t proc proc "$root/proc"
mount -t sysfs sysfs "$root/sys"
for folder in run tmp dev; do mount -t tmpfs tmpfs "$root/$folder"; done
chmod 1777 "$root/tmp"
for device in null zero full random urandom tty; do
  touch "$root/dev/$device"
  mount --bind "/dev/$device" "$root/dev/$device"
done
# Loop devices for volumes. The kernel creates more on demand, but they would not appear in the server's /dev.
[ ! -e /dev/fuse ] || mknod -m 600 "$root/dev/fuse" c 10 229
[ ! -e /dev/loop-control ] || mknod -m 600 "$root/dev/loop-control" c 10 237
for number in $(seq 0 63); do mknod -m 600 "$root/dev/loop$number" b 7 "$number"; done
mkdir "$root/dev/net"
mknod -m 666 "$root/dev/net/tun" c 10 200
mkdir "$root/dev/shm" "$root/dev/pts"
mount -t tmpfs tmpfs "$root/dev/shm"
ln -s /proc/self/fd "$root/dev/fd"
mount -t cgroup2 cgroup "$root/sys/fs/cgroup"

if [ ! -e "$disk/booted" ]; then
  touch "$disk/booted"
  # Start with systemd's own services only. A test starts the packages' databases if it needs them.
  rm -rf "$root"/etc/systemd/system/*.wants "$root/usr/sbin/policy-rc.d" "$root/etc/machine-id"
  tr -d - </proc/sys/kernel/random/uuid >"$root/etc/machine-id"
  ln -sf /lib/systemd/system/multi-user.target "$root/etc/systemd/system/default.target"
  # These would change the kernel that the servers share with this machine, or need hardware.
  for unit in udevd udev-trigger networkd timesyncd modules-load sysctl logind binfmt; do
    ln -sf /dev/null "$root/etc/systemd/system/systemd-$unit.service"
  done
  for unit in getty.target proc-sys-fs-binfmt_misc.automount; do ln -sf /dev/null "$root/etc/systemd/system/$unit"; done
  echo "$name" >"$root/etc/hostname"
  printf '127.0.0.1 localhost\n127.0.1.1 %s\n' "$name" >"$root/etc/hosts"
  : >"$root/etc/resolv.conf"
fi
hostname "$name"

ip link set lo up
until ip link set eth0 up 2>/dev/null; do sleep 0.05; done # the parent adds eth0 once it knows this PID
ip address add "$address/32" dev eth0
ip route add default dev eth0

cd "$root"
mkdir -p old
pivot_root . old
PATH=/usr/sbin:/usr/bin:/sbin:/bin
umount -l /old
rmdir /old
mount --make-rshared / # as on a real machine, so that mounts propagate between services
exec env -i container=outlast-test PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
  sh -ec "$setup
exec /lib/systemd/systemd --system --show-status=no --log-target=journal" </dev/null
