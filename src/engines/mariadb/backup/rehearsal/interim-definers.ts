// A view cannot be created on another view, or on a function, whose DEFINER does not exist yet. This provides the statements that make
// the definers exist while a script is loaded. Pure.

export interface InterimDefiners {
  /** Returns the statements that must precede this line. `hasAccounts` is true from the line on at which the script's own accounts begin. */
  statementsBefore(line: string, hasAccounts: boolean): string;
  /** Returns the statements that remove the interim accounts. */
  remove(): string;
}

const DEFINER = /^(?:\/\*!|CREATE ).*?\bDEFINER=(`(?:[^`]|``)+`@`(?:[^`]|``)+`)/;
const CREATES_VIEW = /^(?:\/\*!50001 )?CREATE (?:OR REPLACE )?ALGORITHM=/;

/** `existing` has the server's own accounts, quoted with backticks. */
export function trackDefiners(existing: readonly string[]): InterimDefiners {
  const known = new Set(existing);
  let [pending, created]: [string[], string[]] = [[], []];
  const remove = (): string => {
    const accounts = created.join();
    for (const account of created) known.delete(account);
    created = [];
    return accounts === "" ? "" : `DROP USER IF EXISTS ${accounts}; `;
  };
  return {
    remove,
    statementsBefore(line, hasAccounts) {
      const removal = hasAccounts ? remove() : "";
      const definer = DEFINER.exec(line)?.[1];
      if (definer !== undefined && !known.has(definer)) {
        known.add(definer);
        pending.push(definer);
      }
      if (!CREATES_VIEW.test(line)) return removal;
      // Without --routines, functions arrive as rows of mysql.proc, so no line has named their definers.
      if (hasAccounts) return `${removal}FLUSH PRIVILEGES; `;
      if (pending.length === 0) return "";
      const accounts = pending;
      pending = [];
      created.push(...accounts);
      return `CREATE USER IF NOT EXISTS ${accounts.join()} ACCOUNT LOCK; GRANT ALL ON *.* TO ${accounts.join()}; `;
    },
  };
}
