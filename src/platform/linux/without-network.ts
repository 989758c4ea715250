// Runs a program so that it cannot open a TCP or UDP connection. Unix sockets in the file system still work.
//
// It gets an empty network namespace. Where that is forbidden, as by a container's seccomp profile, it gets a seccomp filter
// instead, which any process may add.

/**
 * Node.js cannot call prctl(2). The numbers of the system calls depend on the ELF machine type: x86-64 or AArch64. The
 * filter fails socket(2) with EAFNOSUPPORT unless the family is AF_UNIX or AF_NETLINK, and every call of another ABI.
 */
const DENY_SOCKETS = `open(my $perl, "<", $^X) or die "$^X: $!\\n";
read($perl, my $elf, 20);
my $machine = unpack("x18 S", $elf);
my %calls = (62, [157, 41], 183, [167, 198]);
my ($prctl, $socket) = @{$calls{$machine} || []};
my ($load, $equals, $at_least, $return) = (0x20, 0x15, 0x35, 0x06);
my $filter = pack("(S C C L)*",
  $load, 0, 0, 4,  $equals, 0, 6, 0xc0000000 | $machine,
  $load, 0, 0, 0,  $at_least, 4, 0, 0x40000000,  $equals, 0, 4, $socket,
  $load, 0, 0, 16,  $equals, 2, 0, 1,  $equals, 1, 0, 16,
  $return, 0, 0, 0x50000 | 97,
  $return, 0, 0, 0x7fff0000);
my $program = pack("S x6 P", length($filter) / 8, $filter);
my ($no_new_privs, $set_seccomp, $filter_mode) = (38, 22, 2);
$prctl && syscall($prctl, $no_new_privs, 1, 0, 0, 0) == 0 && syscall($prctl, $set_seccomp, $filter_mode, $program, 0, 0) == 0
  or warn "outlast: this system has no seccomp filters, so the process keeps its network\\n";
exec { $ARGV[0] } @ARGV or die "$ARGV[0]: $!\\n"`;

/** An ordinary user needs a user namespace. Root gets none, because it could no longer switch to the owner of the data in it. */
const ISOLATE = `if [ "$(id -u)" = 0 ]
then namespaces=--net
else namespaces='--user --map-current-user --net'
fi
unshare $namespaces true 2>/dev/null && exec unshare $namespaces -- "$@"
command -v perl >/dev/null && PERL_BADLANG=0 exec perl -e '${DENY_SOCKETS}' -- "$@"
exec "$@"`;

/**
 * Pure. Put it outermost: `withoutNetwork(asUnprivilegedUser(argv, folder))`. The process id stays the same. If the system allows
 * neither a namespace nor a filter, the program keeps its network, so its settings must not rely on this.
 */
export const withoutNetwork = (argv: readonly string[]): readonly string[] => [
  "sh",
  "-c",
  ISOLATE,
  "sh",
  ...argv,
];
