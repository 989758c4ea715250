// Excludes Outlast's services from needrestart, which Ubuntu runs after every unattended upgrade. An update of glibc or OpenSSL
// would otherwise restart all sites in the same night, with no regard for the quorum.

export const NEEDRESTART_DIRECTORIES = ["/etc/needrestart", "/etc/needrestart/conf.d"] as const;

/**
 * The file is Perl. It adds one key, so that the distribution's own exclusions stay. Unlike `blacklist_rc`, `override_rc` still
 * lists the services as needing a restart.
 */
export const NEEDRESTART_EXCLUSION = {
  path: `${NEEDRESTART_DIRECTORIES[1]}/outlast.conf`,
  text: `# Created by 'outlast install' and removed by 'outlast uninstall'. Restart these services yourself, one site at a time.
$nrconf{override_rc}{qr(^outlast-)} = 0;
`,
} as const;
