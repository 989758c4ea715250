// Configures an emulated server as hardening guides and careless administrators do.

/** Variables that a service manager may pass to every service, and that PostgreSQL's and etcd's programs obey. */
const STRAY_VARIABLES = [
  "PGPASSWORD=another-password",
  "PGUSER=another_user",
  "PGDATABASE=another_database",
  "PGHOST=/nonexistent",
  "PGPORT=6543",
  "PGDATA=/nonexistent",
  "PGSSLMODE=verify-full",
  "PGOPTIONS=-cdefault_transaction_read_only=on",
  "ETCD_NAME=another-member",
];

/** Returns the script that runs before systemd. A "missing" locale is configured but not installed, as after an SSH login. */
export function hardenedHostSetup(locale: "German" | "missing"): string {
  const lang = locale === "German" ? "de_DE.UTF-8" : "fr_FR.UTF-8";
  return `
    mount -t tmpfs -o mode=1777 tmpfs /var/tmp
    for directory in /tmp /var/tmp /dev/shm; do mount -o remount,bind,noexec,nosuid,nodev $directory; done
    chmod 700 /root
    ${locale === "German" ? `localedef -i de_DE -f UTF-8 ${lang}` : ""}
    echo LANG=${lang} >/etc/locale.conf
    printf '%s\\n' 'umask 077' 'export LANG=${lang}' >/etc/profile.d/hardened.sh
    printf '%s\\n' 'UMASK 077' >>/etc/login.defs
    mkdir -p /etc/systemd/system.conf.d
    printf '%s\\n' '[Manager]' 'DefaultEnvironment=${STRAY_VARIABLES.join(" ")}' >/etc/systemd/system.conf.d/stray.conf`;
}
