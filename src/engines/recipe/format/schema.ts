// Defines the keys of a recipe file. The descriptions become docs/reference/recipes.md.
import * as z from "zod";
import { POSITIVE_DURATION_PATTERN, SIZE_PATTERN } from "../../../core/text/units.ts";
import { expected } from "../../../platform/yaml/expected.ts";
import { integer, oneOf } from "../../../platform/yaml/scalars.ts";

export const SITES_MAX = 9;
const LIST_MAX = 200;

const matching = (pattern: RegExp, what: string) => z.string(expected(what)).regex(pattern, expected(what));
const list = <T extends z.ZodType>(item: T) =>
  z.array(item).max(LIST_MAX, `a list can have at most ${LIST_MAX} entries`);
const filledList = <T extends z.ZodType>(item: T) => list(item).min(1, "the list is empty");
const map = <T extends z.ZodType>(key: RegExp, what: string, value: T) =>
  z.record(z.string().regex(key), value, {
    error: ({ code }) => (code === "invalid_key" ? `expected ${what}` : undefined),
  });

const flag = z.boolean(expected("true or false"));
const prose = matching(/^[^\p{Cc}]+\n?$/u, "one line of text");
const name = matching(/^[a-z][a-z0-9-]{0,39}$/, "a name of lower-case letters, digits and hyphens");
const duration = matching(POSITIVE_DURATION_PATTERN, 'a positive duration such as "30s"');
/** Numbers and booleans are used as they are written. */
const text = z.union([z.string(), z.number(), z.boolean()], expected("text"));
const mode = z.union(
  [
    matching(/^(?:0o?)?[0-7]{3}$/, 'an octal mode such as "0600"'),
    integer(100, 777, 'an octal mode such as "0600"'),
  ],
  expected('an octal mode such as "0600"'),
);
const relativePath = matching(
  /^(?!\/)(?!(?:.*\/)?\.\.(?:\/|$))(?!.*<<)[^\p{Cc}]{1,200}$/u,
  'a path inside the data directory, without placeholders or "..", such as "conf/server.conf"',
);
const environment = map(/^[A-Za-z_]\w*$/, "the name of an environment variable", text);

const at = z
  .union(
    [oneOf(["all", "first", "others", "last"]), filledList(integer(1, SITES_MAX))],
    expected("all, first, others, last, or a list of site numbers such as [1, 3]"),
  )
  .optional();
const when = oneOf(["always", "new-cluster", "rejoin", "new-data"]).optional();

const argumentGroup = z.strictObject({
  arguments: filledList(text).describe("The arguments to insert"),
  at: at.describe("The sites at which they are inserted. Default: `all`"),
  when: when.describe("The starts for which they are inserted. Default: `always`"),
  each: oneOf(["member", "other"])
    .optional()
    .describe("Repeats them for every site, or for every other site, with the `member` placeholders"),
});

const command = z
  .array(
    z.union(
      [...text.options, argumentGroup],
      expected(
        'an argument (quoted if it contains ": "), or a group such as { at: first, arguments: [--new] }',
      ),
    ),
    expected("a list of arguments such as [server, --port, 7000], because no shell splits a command"),
  )
  .min(1, "the command is empty")
  .max(LIST_MAX, `a command can have at most ${LIST_MAX} entries`);

const probeKeys = {
  tcp: z
    .strictObject({
      port: integer(1, 65_535).describe("The port to connect to"),
      host: text.optional().describe("Default: `<<site.address>>`"),
      send: text.optional().describe("Text to send after connecting"),
    })
    .optional()
    .describe("Opens a connection. The response is what the server sends until it closes or falls silent"),
  http: z
    .union(
      [
        z.string(),
        z.strictObject({
          url: z.string().describe("An `http://` URL"),
          method: matching(/^[A-Z]{3,10}$/, "a method such as PUT")
            .optional()
            .describe("Default: POST with a body, otherwise GET"),
          headers: map(/^[\w-]+$/, "the name of a header", text)
            .optional()
            .describe("Request headers"),
          body: text.optional().describe("Sent as `application/json` unless a header says otherwise"),
        }),
      ],
      expected('a URL, or a map with "url"'),
    )
    .optional()
    .describe("Sends an HTTP request, which must return a 2xx status. The short form is only the URL"),
  native: z
    .union(
      [
        z.string(),
        z.strictObject({
          request: z
            .string()
            .describe("An SQL statement, a Redis command, or a MongoDB command as JSON text"),
          url: z.string().optional().describe("Default: `client.member`"),
        }),
      ],
      expected('a request as a string, or a map with "request"'),
    )
    .optional()
    .describe(
      "Sends a request with Outlast's driver for the URL's product. The response is JSON. The short form is only the request",
    ),
  command: command
    .optional()
    .describe("Runs a command, which must exit with code 0. The response is its standard output"),
  unprivileged: flag
    .optional()
    .describe("Runs the command as a user other than root. In `init`, the default is the process's"),
  expect: z
    .strictObject({
      status: integer(100, 599).optional().describe("The HTTP status to require instead of 2xx"),
      json: matching(/^[^.\s$[\]][^.\s[\]]*(?:\.[^.\s[\]]+)*$/, 'a dotted path such as "members.0.state"')
        .optional()
        .describe(
          "A dotted path such as `members.0.state`, whose value replaces the response. `*` is any element and `length` counts. Without another condition, the value must exist and be neither false nor null",
        ),
      equals: text.optional().describe("The whole response, without surrounding white space"),
      matches: text.optional().describe("A JavaScript regular expression, in multi-line mode"),
    })
    .optional()
    .describe("Conditions on the response, which must all hold"),
  timeout: duration
    .optional()
    .describe("The limit for one attempt. Default: 2s; in a step 10s, or `startTimeout` for a command"),
};

export const leaderProbeSchema = z.strictObject(probeKeys);
export const probeSchema = leaderProbeSchema.extend({
  at: at.describe(
    "The sites at which it runs. Default: `first` in `bootstrap`, otherwise `all`. Not for `leader`",
  ),
});
const bootstrapStep = probeSchema.extend({
  retry: flag
    .optional()
    .describe("Repeats the step until it passes. Default: true, except for a command in `init`"),
  within: duration.optional().describe("How long it is repeated. Default: `startTimeout`"),
  alreadyDone: text
    .optional()
    .describe(
      "A regular expression for an error that counts as success, because an earlier attempt took effect",
    ),
});
export const stepSchema = bootstrapStep.extend({
  when: when.describe("Only in `init`: the starts before which it runs. Default: `new-data`"),
});

export const processSchema = z.strictObject({
  name: name.describe("Names the process in logs and faults"),
  command: command.describe(
    "The program, which must stay in the foreground, and its arguments. Each entry is one argument or a group of arguments",
  ),
  at: at.describe("The sites that run it. Default: `all`"),
  env: environment.optional().describe("Added to the recipe's `env`"),
  unprivileged: flag.optional().describe("Runs it as a user other than root, as PostgreSQL requires"),
  init: list(stepSchema)
    .optional()
    .describe("Steps to run before it starts, and after the earlier processes have"),
  stopSignal: oneOf(["SIGTERM", "SIGINT"]).optional().describe("Default: SIGTERM"),
  shard: name.optional().describe("The shard of which it holds a replica"),
  leader: leaderProbeSchema.optional().describe("A probe that passes where this process leads its shard"),
});

const JAVA_VERSION = 'a Java version such as 17, or a map with "min"';
const MAVEN_ARTIFACT = matching(/^\w[\w.-]*:\w[\w.-]*:\w[\w.+-]*$/, "GROUP:ARTIFACT:VERSION");

export const softwareSchema = z.strictObject({
  debian: filledList(matching(/^[a-z0-9][a-z0-9+.-]+$/, "the name of a Debian package"))
    .optional()
    .describe(
      "Packages to unpack, with the dependencies that the machine lacks. No maintainer script runs. List every package whose files are used through `<<debian>>`. A metapackage such as `postgresql` also unpacks its versioned package, such as `postgresql-17`",
    ),
  conda: filledList(
    matching(/^[a-z0-9_][\w.-]*(?:[=<>!~][\w.*=<>!,]+)?$/, 'a package such as "mongodb==8.3.7"'),
  )
    .optional()
    .describe(
      "Packages from conda-forge, such as `mongodb==8.3.7`. Needs micromamba, unless all commands are on PATH",
    ),
  maven: filledList(
    z.union(
      [
        MAVEN_ARTIFACT,
        z.strictObject({
          artifact: MAVEN_ARTIFACT.describe("`GROUP:ARTIFACT:VERSION`"),
          exclude: list(matching(/^[\w.*-]+:[\w.*-]+$/, "GROUP:ARTIFACT"))
            .optional()
            .describe("Dependencies to leave out, as `GROUP:ARTIFACT`"),
        }),
      ],
      expected('GROUP:ARTIFACT:VERSION, or a map with "artifact"'),
    ),
  )
    .optional()
    .describe(
      "Artifacts to download with their runtime dependencies, as `GROUP:ARTIFACT:VERSION`. Needs Maven",
    ),
  java: z
    .union(
      [
        integer(8, 99, JAVA_VERSION),
        matching(/^(?:[89]|[1-9]\d)$/, JAVA_VERSION),
        z.strictObject({
          min: integer(8, 99).describe("The oldest version that works"),
          max: integer(8, 99).optional().describe("The newest version that works"),
          compiler: flag.optional().describe("Requires a JDK, which can also run a source file"),
        }),
      ],
      expected(JAVA_VERSION),
    )
    .optional()
    .describe("The installed Java to use for the command `java`. A number is the oldest version that works"),
  go: filledList(matching(/^[a-z0-9][\w.~/-]*@v\d[\w.+-]*$/, 'a package such as "example.com/server@v1.2.3"'))
    .optional()
    .describe("Main packages to build, as `PATH@vVERSION`. Needs Go, unless all commands are on PATH"),
  pypi: filledList(
    matching(/^\w[\w.-]*(?:\[[\w,-]+\])?(?:[=<>!~][\w.*=<>!,]+)?$/, 'a package such as "patroni==4.1.5"'),
  )
    .optional()
    .describe("Python packages to install with pip, such as `patroni==4.1.5`"),
  path: filledList(z.string()).optional().describe("Directories to search for commands before all others"),
});

const claim = z.strictObject({
  needs: z
    .union(
      [oneOf(["any", "majority", "all"]), integer(1, SITES_MAX)],
      expected("any, majority, all or a number"),
    )
    .describe("The sites that a side needs in order to be served: `any`, `majority`, `all` or a number"),
  leader: flag.optional().describe("The side also needs the leader from before the partition"),
  fresh: flag.optional().describe("A read returns every write that was acknowledged before it"),
  source: prose.optional().describe("Default: the partition's `source`"),
});

export const guaranteeSchema = z.strictObject({
  name: prose.describe("The product's name for this level, such as `w=majority`"),
  if: z
    .record(
      z.string(),
      z.union([...text.options, filledList(text)], expected("a value, or a list of values")),
    )
    .optional()
    .describe("The value, or a list of values, that each of these settings must have"),
  consistency: oneOf(["linearizable", "none"]).describe("What drills check besides lost writes"),
  partition: z
    .strictObject({
      source: prose.describe("The page of the product's documentation that makes the claims"),
      write: claim.describe("When a write through `client.member` is served"),
      read: claim.optional().describe("The same for a read. Default: as for a write"),
      localRead: claim
        .optional()
        .describe("The same for a read through `client.local`. Default: as for a read"),
    })
    .optional()
    .describe("The documented behaviour during a network partition, which `partition-table` tests"),
});

export const recipeSchema = z.strictObject({
  name: name.describe("Names the recipe in results"),
  title: prose.optional().describe("The product's name. Default: `name`"),
  version: text.optional().describe("The product's version, for reports"),
  description: z.string().max(2_000).optional().describe("What the recipe runs"),
  sites: z
    .strictObject({
      min: integer(1, SITES_MAX).optional().describe("Default: 3"),
      max: integer(1, SITES_MAX).optional().describe(`Default: ${SITES_MAX}`),
    })
    .optional()
    .describe("The number of sites that a plan may have"),
  memory: matching(SIZE_PATTERN, 'a size such as "300MB"').describe(
    "The memory that one site needs, such as `300MB`",
  ),
  startTimeout: duration.optional().describe("How long a member may take to become ready. Default: 60s"),
  software: softwareSchema.optional().describe("Where the binaries come from. Default: PATH"),
  settings: map(
    /^[A-Za-z][\w.-]{0,63}$/,
    "a name of letters, digits, dots, hyphens and underscores",
    z.strictObject({
      default: text.describe("The value in the preset `default`. An override must have the same type"),
      tuned: text.optional().describe("The value in the preset `tuned`. Default: the same"),
      values: filledList(text).optional().describe("The allowed values, of any type"),
      description: prose.optional().describe("What the setting does"),
    }),
  )
    .optional()
    .describe("Values that a plan can choose"),
  env: environment
    .optional()
    .describe("Environment variables of all commands. HOME is `<<data>>` and TMPDIR is `<<tmp>>`"),
  directories: list(
    z.strictObject({
      path: relativePath.describe("Relative to the data directory"),
      mode: mode.optional().describe("Default: 0755"),
      at: at.describe("Default: `all`"),
    }),
  )
    .optional()
    .describe("Directories to create before every start"),
  files: list(
    z.strictObject({
      path: relativePath.describe("Relative to the data directory; parent directories are created"),
      content: text.describe("The file's text"),
      mode: mode.optional().describe("Default: 0644"),
      once: flag.optional().describe("Writes the file only if it is absent, because the product changes it"),
      at: at.describe("Default: `all`"),
    }),
  )
    .optional()
    .describe("Files to write before every start"),
  processes: filledList(processSchema).describe(
    "The processes of a site, which start in this order. Process faults hit the first by default",
  ),
  bootstrap: list(bootstrapStep)
    .optional()
    .describe("Steps that form the cluster. They run once, after the site's processes have started"),
  ready: filledList(probeSchema).describe("Probes that must all pass before a member counts as ready"),
  leader: z
    .union([z.literal("target"), leaderProbeSchema], expected('a probe, or "target"'))
    .optional()
    .describe(
      "A probe that passes only at the leader's site, or `target` to ask Outlast's driver which member leads the drill's data. Without it, faults hit the first site, and `outlast check` asks for a drill of every site",
    ),
  client: z
    .strictObject({
      url: z.string().describe("The URL that applications use; see [measurement targets](targets.md)"),
      member: z.string().optional().describe("The URL of only this site's member"),
      local: z.string().optional().describe("A URL that reads this site's own replica. Default: `member`"),
      application: prose
        .optional()
        .describe("For an HTTP URL, the [application file](../how-to/measure.md), relative to the recipe"),
    })
    .describe("How clients reach the product"),
  guarantees: list(guaranteeSchema)
    .optional()
    .describe("What the product promises. The first entry whose `if` holds applies"),
});

export type RecipeDocument = z.output<typeof recipeSchema>;
export type ProbeDocument = z.output<typeof stepSchema>;
export type CommandDocument = z.output<typeof command>;
