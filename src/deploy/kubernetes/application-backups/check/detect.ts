// Tells a file with ApplicationBackups from a plan, without loading their schemas. Pure.

export const hasApplicationBackups = (text: string): boolean =>
  /^[^#\r\n]*?\bkind["']?:\s*["']?ApplicationBackup\b/m.test(text);
