// Defines the fence's share of the kernel's two 32-bit marks. Other software uses them too, so every rule sets and
// compares only its own bits.
//
//   connection mark   kk nnnnnnnnnnnnnnnnnn ............    kk = 10: epoch n   11: reader generation n   01: exempt
//   packet mark       ......................... rrrrrrr     r = ROUTING_MARK: the packet has a route to the engine
//
// The low connection bits are left to the AWS VPC CNI (0x80) and others. Release 0.1.0 sets the same marks, so its
// connections survive an upgrade.

export const CONNECTION_MASK = 0xfffff000;
export const REPLICATION_MARK = 0x70000000;
/** Marks direct connections to the engine's address by the local agent or engine. */
export const LOCAL_MARK = 0x71000000;

/** Avoids the bits of the AWS VPC CNI (0x80), kube-proxy (0xc000) and Calico (0xffff0000). */
export const ROUTING_MASK = 0x7f;
export const ROUTING_MARK = 0x75;

const EPOCH_MARK_BASE = 0x80000000;
const READS_MARK_BASE = 0xc0000000;
const NUMBER_UNIT = 0x1000;
/**
 * Two numbers share a mark only if they differ by a multiple of this. A connection would have to stay open and silent
 * through that many failovers, because the fence resets it at its first packet in any other epoch.
 */
export const MARK_PERIOD = 2 ** 18;

function numberedMark(base: number, number: number, description: string): number {
  if (!Number.isSafeInteger(number) || number < 1) throw new RangeError(`not ${description}: ${number}`);
  return base + (number % MARK_PERIOD) * NUMBER_UNIT;
}

export const epochMark = (epoch: number): number => numberedMark(EPOCH_MARK_BASE, epoch, "an epoch");

export const readsMark = (generation: number): number =>
  numberedMark(READS_MARK_BASE, generation, "a valid reader generation");
