// Wraps a command so that the kernel may fire its timers up to 1 ms late (prctl(2), PR_SET_TIMERSLACK).
//
// While a Go program is busy, its runtime's monitor thread sleeps for 20 µs at a time. In a daemon that handles many small
// messages, those wake-ups are a large part of the CPU time. The slack delays no I/O.
const SET_TIMER_SLACK = `{ echo 1000000 >/proc/self/timerslack_ns; } 2>/dev/null; exec "$@"`;

/** Pure. If the kernel refuses the setting, the command runs with the default slack of 50 µs. */
export const withTimerSlack = (argv: readonly string[]): readonly string[] => [
  "sh",
  "-c",
  SET_TIMER_SLACK,
  "sh",
  ...argv,
];
