// Lists the functions whose result depends on no session setting, apart from what stored-columns.ts knows about dates and time zones.
// Any other function counts as using one, because a row event records none. Pure.
import { sqlTokens } from "../../sql-tokens.ts";

/** As the server prints them in GENERATION_EXPRESSION, in upper case. Keywords and types that may precede a parenthesis are among them. */
const SETTING_FREE = new Set(
  `AND OR XOR NOT IN LIKE BETWEEN CASE WHEN THEN ELSE INTERVAL FROM ESCAPE DIV MOD CAST CONVERT CHAR BINARY DECIMAL DATETIME DOUBLE
  IF IFNULL NULLIF COALESCE NVL2 ISNULL GREATEST LEAST
  ABS SIGN ROUND TRUNCATE FLOOR CEILING POW SQRT EXP LN LOG LOG2 LOG10 PI SIN COS TAN COT ASIN ACOS ATAN DEGREES RADIANS CONV BIT_COUNT
  CONCAT CONCAT_WS LCASE UCASE TRIM LTRIM RTRIM LEFT RIGHT SUBSTR SUBSTRING_INDEX REPLACE REVERSE REPEAT SPACE INSERT LPAD RPAD QUOTE
  OCTET_LENGTH LENGTH CHAR_LENGTH BIT_LENGTH LOCATE STRCMP ASCII ORD CHR ELT FIELD FIND_IN_SET MAKE_SET EXPORT_SET SOUNDEX NATURAL_SORT_KEY
  HEX UNHEX TO_BASE64 FROM_BASE64 MD5 SHA SHA2 CRC32 CRC32C INET_ATON INET_NTOA INET6_ATON INET6_NTOA IS_IPV4 IS_IPV6
  DATE TIME TIMESTAMP YEAR QUARTER MONTH DAYOFMONTH DAYOFWEEK DAYOFYEAR WEEKDAY YEARWEEK HOUR MINUTE SECOND MICROSECOND EXTRACT LAST_DAY
  TO_DAYS TO_SECONDS FROM_DAYS MAKEDATE MAKETIME ADDTIME SUBTIME TIMEDIFF TIMESTAMPDIFF TIME_TO_SEC SEC_TO_TIME PERIOD_ADD PERIOD_DIFF
  UNIX_TIMESTAMP FROM_UNIXTIME CONVERT_TZ POINT LINESTRING POLYGON MULTIPOINT SRID
  COLUMN_GET COLUMN_JSON EXTRACTVALUE UPDATEXML COMPRESS UNCOMPRESS UNCOMPRESSED_LENGTH IS_IPV4_MAPPED IS_IPV4_COMPAT`.split(
    /\s+/,
  ),
);
/** JSON_SCHEMA_VALID matches regular expressions. */
const SETTING_FREE_FAMILY = /^(?:JSON_(?!SCHEMA)|ST_|MBR)/;
/** WEEKOFYEAR() is printed in this form too. */
const WEEK_WITH_MODE = /\bWEEK\((?=`[^`]+`,\d\))/g;

/**
 * Whether the expression itself has a division (div_precision_increment), a regular expression (default_regex_flags), a week
 * without a mode (default_week_format) or a function that is not listed, such as DATE_FORMAT() or PASSWORD().
 */
export const readsSettingDirectly = (expression: string): boolean =>
  sqlTokens(expression.toUpperCase().replaceAll(WEEK_WITH_MODE, "YEARWEEK(")).some((token, index, tokens) => {
    const next = tokens[index + 1];
    if (token === "/" || token === "REGEXP" || (token === "WEEK" && next === "FROM")) return true;
    return (
      next === "(" && /^[A-Z]/.test(token) && !SETTING_FREE.has(token) && !SETTING_FREE_FAMILY.test(token)
    );
  });
