// Error catalogue entries for setup, installation, downloads, external commands, the preflight check and containers.
import type { ErrorEntries } from "./entry.ts";

export const HOST_ERRORS = {
  ADDRESS_NOT_HERE: {
    exitCodes: [2, 4],
    meaning: "The plan gives this site or gateway an address that no network interface of this machine has.",
    remedy: "Run the command on the right machine, or correct --site, --region or the address in the plan.",
  },
  CHECKSUM_MISMATCH: {
    exitCodes: [3],
    meaning: "A downloaded file does not have the SHA-256 checksum that Outlast pins, and was discarded.",
    remedy: "Try again. If the error persists, check the mirror or proxy that serves the file.",
  },
  CLONE_READ_ONLY: {
    exitCodes: [3],
    meaning:
      "Outlast was started from a Git clone that is not writable, so its dependencies cannot be installed.",
    remedy: "Copy the clone to a writable directory, or install the packed tarball with `npm install -g`.",
  },
  CLUSTER_UNKNOWN: {
    exitCodes: [2],
    meaning:
      "The Kubernetes operator lacks a valid API server URL, cluster CA certificate or service account token.",
    remedy:
      "Deploy it with deploy/operator.yaml, or give --server, --authority-file and --service-token-file.",
  },
  DATA_ELSEWHERE: {
    exitCodes: [4],
    meaning:
      "`outlast install` was given a different data directory from the one that this machine already uses.",
    remedy:
      "Keep `--data` unchanged. To move the data, run `outlast uninstall`, move the directory, and install again with the new `--data`.",
  },
  DISK_ERROR: {
    exitCodes: [3],
    meaning:
      "An agent could not write its own state, its site's divergent writes or its replica of a volume, because the disk is full, over quota, read-only, hung or failing.",
    remedy: "Free some disk space or repair the file system, and check `dmesg` for I/O errors.",
  },
  DOWNLOAD_INCOMPLETE: {
    exitCodes: [3],
    meaning: "A download failed, stalled or ended before the whole file had arrived.",
    remedy: "Check the network and any proxy settings, and try again.",
  },
  DOWNLOAD_REFUSED: {
    exitCodes: [3],
    meaning: "The server answered a download request with an HTTP error.",
    remedy: "Check that this machine is allowed to fetch the URL in the message, and try again.",
  },
  DOWNLOAD_TOO_LARGE: {
    exitCodes: [3],
    meaning: "A download exceeded the size limit for that file, and was discarded.",
    remedy: "Check that the mirror or proxy serves the right file, and try again.",
  },
  FILE_CHANGED_BY_HAND: {
    exitCodes: [4],
    meaning: "A file that `outlast install` wrote has been modified since, so it is not overwritten.",
    remedy:
      "Move the file away and repeat the command; use `systemctl edit` for local unit settings. To keep an edited plan, pass that file with `-f`.",
  },
  FILE_NOT_OURS: {
    exitCodes: [4],
    meaning: "`outlast install` needs to write a file that already exists and that it did not create.",
    remedy:
      "Move the file away and repeat the command. If the file is the plan that you want to use, pass it with `-f`.",
  },
  FOLDER_NOT_OURS: {
    exitCodes: [4],
    meaning: "A directory that `outlast install` needs is not empty and is owned by another user.",
    remedy:
      "Specify another directory with `--data`. If nothing else uses the directory, change its owner as the message shows.",
  },
  LINUX_NEEDED: {
    exitCodes: [1, 3],
    meaning: "This command or option works only on Linux. The lab needs Linux namespaces.",
    remedy: "Use a Linux machine, virtual machine or container.",
  },
  MACHINE_NOT_SUPPORTED: {
    exitCodes: [1],
    meaning: "No database binaries are available for this machine's CPU architecture.",
    remedy: "Use an x64 or arm64 machine.",
  },
  NAMESPACES_FORBIDDEN: {
    exitCodes: [1, 3],
    meaning:
      "The lab cannot create user, mount, process and network namespaces, or has no capabilities in them. The cause is AppArmor (Ubuntu 24.04 and later), a sysctl setting, a container runtime or a chroot.",
    remedy:
      "Apply the sysctl setting that the message shows, start the container with `--privileged`, or leave the chroot. Running the command with sudo helps only under AppArmor's restriction.",
  },
  NODE_TOO_OLD: {
    exitCodes: [3],
    meaning: "No Node.js 24.5 or newer was found.",
    remedy:
      "Put Node.js 24.5 or newer on PATH. On Linux with glibc, you can instead reinstall Outlast without --omit=optional.",
  },
  NOT_BUNDLED: {
    exitCodes: [3],
    meaning:
      "The package was installed from a Git clone without running its 'prepare' script, which builds the application. npm does not run it with --ignore-scripts or --global.",
    remedy:
      'Reinstall it without --ignore-scripts, or install the packed tarball: `npm install --global "$(npm pack --silent URL)"`.',
  },
  NOT_ON_DISK: {
    exitCodes: [3],
    meaning: "Data was written, but flushing it to disk failed, so it might not survive a power loss.",
    remedy: "Check `dmesg` for I/O errors, and repeat the command with a directory on a healthy disk.",
  },
  NOT_PREPARED: {
    exitCodes: [3],
    meaning:
      "Outlast could not download, unpack or build a binary in its cache. The message contains the underlying error.",
    remedy: "Correct that error and try again. `OUTLAST_CACHE` selects another cache directory.",
  },
  NO_GLIBC: {
    exitCodes: [1],
    meaning:
      "The system's C library is not glibc, which the database binaries need. Alpine Linux, for example, uses musl.",
    remedy: "Use a distribution or container with glibc, such as Debian or Fedora.",
  },
  NO_NETNS: {
    exitCodes: [1],
    meaning: "The preflight test could not create a named network namespace.",
    remedy:
      "Raise `user.max_net_namespaces` with sysctl. In a container, add the capabilities NET_ADMIN and SYS_ADMIN.",
  },
  NO_NFT: {
    exitCodes: [1],
    meaning:
      "The preflight test could not load nftables rules that use NAT, sets with timeouts and conntrack marks.",
    remedy:
      "Run `modprobe -a nf_tables nft_chain_nat nft_ct nf_conntrack` as root, or use a kernel that has these modules.",
  },
  NO_PACKAGE_SOURCE: {
    exitCodes: [3],
    meaning:
      "Outlast needs to fetch Debian packages, but this machine lacks the tools to download and unpack them.",
    remedy: "Install the packages that the message lists with the machine's own package manager.",
  },
  NO_TMPFS: {
    exitCodes: [1],
    meaning: "The preflight test could not mount a tmpfs in a new mount namespace.",
    remedy:
      "Allow mounts in user namespaces. In a container, use `--security-opt seccomp=unconfined` or `--privileged`.",
  },
  NO_VETH: {
    exitCodes: [1],
    meaning: "The preflight test could not create a veth pair.",
    remedy: "Run `modprobe veth` as root, or use a kernel with CONFIG_VETH.",
  },
  NO_VXLAN: {
    exitCodes: [1],
    meaning: "The preflight test could not create a VXLAN device.",
    remedy: "Run `modprobe vxlan` as root, or use a kernel with CONFIG_VXLAN.",
  },
  PACKAGES_NOT_FETCHED: {
    exitCodes: [3],
    meaning: "Outlast could not download or unpack the Debian packages that it needs.",
    remedy: "Check the network and the APT sources, or install the listed packages with `apt-get install`.",
  },
  PLACE_TAKEN: {
    exitCodes: [3, 4],
    meaning:
      "For `outlast install`, this machine is already installed as another site or gateway. For a machine that joins a measurement, another machine already uses the same location name.",
    remedy:
      "Use another machine, or first run `outlast uninstall`, which keeps the data. When joining a measurement, choose another name with `--place`.",
  },
  PORT_IN_USE: {
    exitCodes: [1, 3, 4],
    meaning: "Another process is listening on an address and port that Outlast needs.",
    remedy:
      "Find the process with 'ss -ltnp' and stop it, or choose another port with --listen if the command has that option.",
  },
  PROGRAM_FAILED: {
    exitCodes: [3],
    meaning:
      "An external command that Outlast ran failed, or its output was incomplete. The message contains the end of its error output.",
    remedy: "Correct the cause that the output shows. Run the command manually if you need more detail.",
  },
  PROGRAM_NOT_READABLE: {
    exitCodes: [3],
    meaning:
      "The service user has no permission to execute Outlast or Node.js, typically because they are installed in a home directory.",
    remedy: "Install the .deb package, or run 'npm install --global --prefix /usr/local'.",
  },
  PROGRAM_NOT_STARTED: {
    exitCodes: [3],
    meaning:
      "An external command could not be started, usually because it is not installed, not on PATH or not executable.",
    remedy:
      "Install the command that the message names. `outlast check --preflight` lists the tools that the lab needs.",
  },
  PROGRAM_TIMED_OUT: {
    exitCodes: [3],
    meaning: "An external command exceeded its time limit and was killed.",
    remedy:
      "Check the command's last output in the message, and the machine's load, disks and network. Then try again.",
  },
  ROOT_NEEDED: {
    exitCodes: [3, 4],
    meaning:
      "The command installs or removes services, takes over a PostgreSQL server's files, or runs a lab with a tunnel, which requires root.",
    remedy:
      "Run the command with sudo. 'outlast install --dry-run' and 'outlast uninstall --dry-run' do not need root.",
  },
  SERVICES_RUN: {
    exitCodes: [4],
    meaning:
      "`outlast install` must change the owner of a directory, but services that use it are still running as the previous user.",
    remedy:
      "Stop the listed services with `systemctl stop`, and repeat the command, which starts them again.",
  },
  SERVICE_FAILED: {
    exitCodes: [3],
    meaning:
      "A systemd service exited after 'outlast install' started it, keeps restarting, or did not become ready within 20 minutes.",
    remedy:
      "The message quotes the service's last output, and 'journalctl -u SERVICE' has the rest. Fix the cause, and run 'outlast install' again.",
  },
  SETUP_BUSY: {
    exitCodes: [3],
    meaning:
      "The setup script waited 10 minutes for another process that holds the lock of this clone, usually a running lab.",
    remedy: "Stop the lab with `outlast lab down`, and try again.",
  },
  SETUP_FAILED: {
    exitCodes: [3],
    meaning: "`npm ci` failed to install the dependencies of this clone.",
    remedy: "Read npm's output above the error, check the network and the npm configuration, and try again.",
  },
  STILL_INSTALLED: {
    exitCodes: [1],
    meaning: "The Debian package cannot be removed, because this machine's Outlast services still need it.",
    remedy: "Run `outlast uninstall`, which keeps the data, and then remove the package.",
  },
  STILL_RUNS: {
    exitCodes: [4],
    meaning:
      "'outlast uninstall' stopped the services, but a database or other process is still running without an agent.",
    remedy:
      "Start the agent so that it takes over the process, stop the agent cleanly, and run 'outlast uninstall' again.",
  },
  TOOLS_MISSING: {
    exitCodes: [3],
    meaning: "A binary that the command needs is not installed and could not be provisioned.",
    remedy: "Install the package that the message names with the system's package manager.",
  },
  TOOL_DOES_NOT_START: {
    exitCodes: [3],
    meaning:
      "A tool that Outlast unpacked from a Debian package is missing from the package or does not run on this machine.",
    remedy: "Install the tool with the machine's own package manager.",
  },
  USER_NOT_SWITCHED: {
    exitCodes: [3],
    meaning:
      "The container could not switch from root to the user that OUTLAST_USER names, because the image lacks that user or the container lacks a capability.",
    remedy:
      "Use Outlast's image with OUTLAST_USER=outlast. Check that no admission policy removes the capabilities DAC_OVERRIDE, SETGID and SETUID.",
  },
  POD_VOLUME_LOCKED: {
    exitCodes: [3],
    meaning:
      "Another container holds the lock on this container's directory (OUTLAST_DIRECTORY), usually that of a force-deleted pod that is still running. The new pod waits, because two databases on one volume would corrupt it.",
    remedy:
      "Stop the previous pod's containers on their node ('crictl ps', 'crictl stop'), or power that node off. The new pod then starts by itself. Never delete the lock file.",
  },
  VOLUME_NOT_USABLE: {
    exitCodes: [3],
    meaning:
      "The container could not create, lock or change the owner of its directory on the site's volume.",
    remedy:
      "Use a writable volume with free space, on which flock(2) works and root can change owners. NFS with root squashing is not suitable.",
  },
} as const satisfies ErrorEntries;
