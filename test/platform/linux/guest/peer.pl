#!/usr/bin/perl
# The guest's TCP and UDP endpoints. Node.js would start too slowly under emulation.
#   peer serve ADDRESS PORT NAME          in the background, answers each line with NAME and the client's address
#   peer ask ADDRESS PORT [SCRIPT]        prints the answer or the error; after SCRIPT, asks again on the same connection
#   peer send ADDRESS PORT HEX [FROM]     sends a datagram from port FROM, and prints "sent" or the error
#   peer receive ADDRESS PORT SCRIPT      runs SCRIPT, and prints the first datagram and its source port
use strict;
use IO::Select;
use IO::Socket::IP;

my $TIMEOUT_SECONDS = 2;
my ($command, $address, $port, @rest) = @ARGV;
$| = 1;
$SIG{PIPE} = "IGNORE";

sub error_name { (grep { $!{$_} } keys %!)[0] }
sub is_readable { IO::Select->new($_[0])->can_read($TIMEOUT_SECONDS) }
sub run { system("sh", "-ec", $_[0]) == 0 or die "the script failed: $_[0]" }
sub finish { print "$_[0]\n"; exit }

sub exchange {
  my ($socket) = @_;
  syswrite($socket, "request\n") or return error_name();
  is_readable($socket) or return "ETIMEDOUT";
  my $length = sysread($socket, my $answer, 100);
  return defined $length ? $answer : error_name();
}

if ($command eq "serve") {
  my $listener = IO::Socket::IP->new(LocalHost => $address, LocalPort => $port, Listen => 8) or die $@;
  exit if fork;
  $SIG{CHLD} = "IGNORE";
  while (my $socket = $listener->accept) {
    next if fork;
    syswrite($socket, "$rest[0] " . $socket->peerhost) while <$socket>;
    exit;
  }
} elsif ($command eq "ask") {
  my $socket = IO::Socket::IP->new(PeerHost => $address, PeerPort => $port, Timeout => $TIMEOUT_SECONDS)
    or finish(error_name());
  my $first = exchange($socket);
  finish($first) if !@rest;
  run($rest[0]);
  finish("$first, then " . exchange($socket));
} elsif ($command eq "send") {
  my %source = @rest > 1 ? (LocalPort => $rest[1]) : ();
  my $socket = IO::Socket::IP->new(PeerHost => $address, PeerPort => $port, Proto => "udp", %source) or die $@;
  finish($socket->send(pack("H*", $rest[0])) ? "sent" : error_name());
} elsif ($command eq "receive") {
  my $socket = IO::Socket::IP->new(LocalHost => $address, LocalPort => $port, Proto => "udp") or die $@;
  run($rest[0]);
  is_readable($socket) or finish("ETIMEDOUT");
  $socket->recv(my $datagram, 100);
  finish("$datagram " . $socket->peerport);
} else {
  die "unknown command: $command";
}
