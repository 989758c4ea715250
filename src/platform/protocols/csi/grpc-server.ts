// Serves the unary methods of generated gRPC services on a Unix socket.
import { promisify } from "node:util";
import {
  create,
  type DescService,
  fromBinary,
  type Message,
  type MessageInitShape,
  type MessageShape,
  toBinary,
} from "@bufbuild/protobuf";
import { type handleUnaryCall, Server, ServerCredentials, status } from "@grpc/grpc-js";
import { errorMessage } from "../../runtime/error-message.ts";
import { removeTree } from "../../runtime/files/files.ts";

/** Any other error of a method is sent as INTERNAL. */
export class GrpcRefusal extends Error {
  readonly status: keyof typeof status;
  constructor(name: keyof typeof status, message: string) {
    super(message);
    this.status = name;
  }
}

export type GrpcMethods<Service extends DescService> = {
  readonly [Name in keyof Service["method"]]: (
    request: MessageShape<Service["method"][Name]["input"]>,
  ) => Promise<MessageInitShape<Service["method"][Name]["output"]>>;
};

export type GrpcService = (server: Server) => void;

export const grpcService =
  <Service extends DescService>(service: Service, methods: GrpcMethods<Service>): GrpcService =>
  (server) => {
    for (const { name, localName, input, output } of service.methods) {
      const method = methods[localName] as unknown as (request: Message) => Promise<Message>;
      const handle: handleUnaryCall<Message, Message> = ({ request }, respond) =>
        void method(request).then(
          (response) => respond(null, response),
          (cause: unknown) =>
            respond({
              code: status[cause instanceof GrpcRefusal ? cause.status : "INTERNAL"],
              details: errorMessage(cause),
            }),
        );
      const encode = (response: Message) => Buffer.from(toBinary(output, create(output, response)));
      server.register(
        `/${service.typeName}/${name}`,
        handle,
        encode,
        (bytes) => fromBinary(input, bytes),
        "unary",
      );
    }
  };

export async function serveGrpc(socket: string, services: readonly GrpcService[]): Promise<Disposable> {
  const server = new Server();
  for (const addTo of services) addTo(server);
  await removeTree(socket); // left by a killed process
  await promisify(server.bindAsync.bind(server))(`unix://${socket}`, ServerCredentials.createInsecure());
  return { [Symbol.dispose]: () => server.forceShutdown() };
}
