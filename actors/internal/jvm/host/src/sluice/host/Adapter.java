package sluice.host;

/**
 * An object that sluice calls, and that drives a plugin. An implementation is found by its simple
 * name, and has a constructor {@code (Peer, Decoder)} for the arguments of Go's Process.New.
 */
interface Adapter {
  /** Runs operation op. What it throws is the error of Go's Object.Call. */
  void call(int op, Decoder in, Encoder out) throws Exception;

  /** Stops the plugin. */
  void close() throws Exception;

  /**
   * Whether calls run on the thread that reads the link, which saves a thread switch. They must
   * not use their Peer then, nor keep their Decoder. Other calls may run concurrently.
   */
  default boolean inline() {
    return false;
  }

  /** The thread that polls the plugin, which sluice watches, or null. */
  default Runner runner() {
    return null;
  }
}
