import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { Duplex } from "node:stream";
import { test } from "node:test";
import fc from "fast-check";
import { http, requestText } from "./request.ts";
import { responseReader } from "./response-reader.ts";
import { persistentConnection } from "./socket-requests.ts";

const GET = { method: "GET", path: "/", body: null } as const;

function read(bytes: Buffer, pieceBytes: number, maxBytes = Infinity) {
  const reader = responseReader(maxBytes);
  for (let at = 0; ; at += pieceBytes) {
    const result = reader(at < bytes.length ? bytes.subarray(at, at + pieceBytes) : null);
    if (result !== null) return result;
  }
}

function readWithNode(bytes: Buffer) {
  const stream = new Duplex({
    read() {},
    write(_chunk, _encoding, done) {
      this.push(bytes);
      this.push(null);
      done();
    },
  });
  return requestText("http://localhost", { createConnection: () => stream }, Infinity);
}

const responses = fc
  .record({
    interim: fc.constantFrom("", "HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n"),
    status: fc.constantFrom("200 OK", "201", "503 Service Unavailable"),
    parts: fc.array(fc.string({ unit: fc.constantFrom("a", "é", "😀", "\r\n", "0"), minLength: 1 })),
    framing: fc.constantFrom("length", "chunked", "close"),
    extension: fc.constantFrom("", ";a=b"),
    trailer: fc.constantFrom("", "X-Sum: 1\r\n"),
  })
  .map(({ interim, status, parts, framing, extension, trailer }) => {
    const text = parts.join("");
    const chunks = parts.map((part) => `${Buffer.byteLength(part).toString(16)}${extension}\r\n${part}\r\n`);
    const rest = {
      length: `Content-Length: ${Buffer.byteLength(text)}\r\n\r\n${text}`,
      chunked: `Transfer-Encoding: chunked\r\n\r\n${chunks.join("")}0\r\n${trailer}\r\n`,
      close: `\r\n${text}`,
    }[framing];
    return { framing, bytes: Buffer.from(`${interim}HTTP/1.1 ${status}\r\nX-A:1\r\nx-a:  2 \r\n${rest}`) };
  });

test("a response reads as with node:http however it is split, and never when it is cut short", () =>
  fc.assert(
    fc.asyncProperty(
      responses,
      fc.integer({ min: 1, max: 99 }),
      fc.nat(),
      async ({ bytes, framing }, size, cut) => {
        const isReusable = framing !== "close";
        assert.deepEqual(read(bytes, size), { response: await readWithNode(bytes), isReusable });
        if (isReusable)
          assert.throws(() => read(bytes.subarray(0, cut % bytes.length), size), {
            code: "CONNECTION_CLOSED",
          });
      },
    ),
    { seed: 1, numRuns: 300 },
  ));

test("malformed and oversized responses are refused", () => {
  const chunked = "Transfer-Encoding: chunked\r\n";
  for (const rest of [
    "Content-Length: 1\r\nContent-Length: 2\r\n\r\nab",
    "Content-Length: -1\r\n\r\n",
    `${chunked}Content-Length: 5\r\n\r\n0\r\n\r\n`,
    `${chunked}\r\n1\r\nab\r\n0\r\n\r\n`,
    `${chunked}\r\nx\r\na\r\n0\r\n\r\n`,
    "a: b\r\n".repeat(5_000),
    `${chunked}\r\n${"0".repeat(20_000)}`,
    `${chunked}\r\n0\r\n${"a: b\r\n".repeat(5_000)}`,
  ])
    assert.throws(() => read(Buffer.from(`HTTP/1.1 200 OK\r\n${rest}`), 512), { code: "BAD_ANSWER" });
  assert.throws(() => read(Buffer.from("HTTP/1.1 200 OK\r\n\r\nabcd"), 1, 3), RangeError);
});

async function connectionTo(server: ReturnType<typeof createServer>) {
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const connection = persistentConnection(() => connect(port, "127.0.0.1"), "localhost", 999);
  return { ...connection, [Symbol.dispose]: () => connection.close("done") };
}

test("a connection is reused until it is closed, and a path cannot add a header", async () => {
  await using server = http.createServer(({ url, socket }, response) => {
    if (url !== "/silent") response.setHeader("x-port", String(socket.remotePort)).end(url);
  });
  using connection = await connectionTo(server);
  const first = await connection.send({ ...GET, path: "/é \r\nx: y" });
  assert.equal(first.text, "/%C3%A9%20%0D%0Ax:%20y");
  assert.equal((await connection.send(GET)).headers["x-port"], first.headers["x-port"]);
  const silent = connection.send({ ...GET, path: "/silent" });
  connection.close("too late");
  await assert.rejects(silent, /too late/);
  assert.notEqual((await connection.send(GET)).headers["x-port"], first.headers["x-port"]);
});

test("a surplus response never answers the next request", async () => {
  const response = (text: string) => `HTTP/1.1 200 OK\r\nContent-Length: 1\r\n\r\n${text}`;
  await using server = createServer((socket) =>
    socket.once("data", () => socket.write(response("a") + response("b"))),
  );
  using connection = await connectionTo(server);
  assert.equal((await connection.send(GET)).text, "a");
  assert.equal((await connection.send(GET)).text, "a");
});
