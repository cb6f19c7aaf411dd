package sluice.host;

import java.io.IOException;

/** The Go side of an adapter: the handler that was given to Process.New. */
interface Peer {
  /** Calls the handler and waits for its reply, also when interrupted. Its error is thrown. */
  Decoder call(int op, Encoder args) throws IOException;
}
