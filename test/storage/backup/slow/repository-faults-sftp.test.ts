// Operations on an SFTP repository that fails must report the fault, and work again afterwards.
import { testRepositoryFaults } from "../repository-faults.ts";

await testRepositoryFaults(import.meta.url, "sftp");
