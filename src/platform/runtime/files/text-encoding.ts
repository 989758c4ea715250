// Decodes files as UTF-8, the only encoding that Outlast reads. A leading byte order mark is dropped.

const strictDecoder = new TextDecoder("utf-8", { fatal: true });
const lossyDecoder = new TextDecoder("utf-8");

const INVALID_UTF8_MESSAGE =
  "the text is not valid UTF-8 (it may be UTF-16 or Latin-1): save the file as UTF-8";

export class InvalidUtf8Error extends Error {}

/** Throws InvalidUtf8Error, because replacing invalid bytes could change a value or make different values equal. */
export function decodeText(bytes: Uint8Array): string {
  try {
    return strictDecoder.decode(bytes);
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code !== "ERR_ENCODING_INVALID_ENCODED_DATA") throw cause;
    throw new InvalidUtf8Error(INVALID_UTF8_MESSAGE, { cause });
  }
}

/** For logs, /proc and other programs' files, which may contain any bytes. Invalid sequences become U+FFFD. */
export const decodeLossy = (bytes: Uint8Array): string => lossyDecoder.decode(bytes);
