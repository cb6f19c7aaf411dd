package sluice.host;

import java.nio.charset.StandardCharsets;
import java.util.Arrays;

/** Builds a frame. wire.go describes the encoding. */
final class Encoder {
  byte[] buf = new byte[256];
  /** The end of the frame. Its header is filled in by {@link Link#send}. */
  int end = Link.HEADER;

  Encoder reset() {
    end = Link.HEADER;
    return this;
  }

  Encoder putByte(int value) {
    reserve(1);
    buf[end++] = (byte) value;
    return this;
  }

  Encoder putBool(boolean value) {
    return putByte(value ? 1 : 0);
  }

  Encoder putInt(int value) {
    reserve(4);
    setInt(end, value);
    end += 4;
    return this;
  }

  Encoder putLong(long value) {
    return putInt((int) (value >>> 32)).putInt((int) value);
  }

  Encoder putBytes(byte[] value) {
    return putBytes(value, 0, value.length);
  }

  Encoder putBytes(byte[] value, int offset, int length) {
    putInt(length);
    reserve(length);
    System.arraycopy(value, offset, buf, end, length);
    end += length;
    return this;
  }

  Encoder putString(String value) {
    return putBytes(value.getBytes(StandardCharsets.UTF_8));
  }

  void setInt(int at, int value) {
    buf[at] = (byte) (value >>> 24);
    buf[at + 1] = (byte) (value >>> 16);
    buf[at + 2] = (byte) (value >>> 8);
    buf[at + 3] = (byte) value;
  }

  private void reserve(int n) {
    if (n <= buf.length - end) {
      return;
    }
    if (n > Link.FRAME_MAX - end) {
      throw new IllegalArgumentException(
          "a batch of more than " + (Link.FRAME_MAX >> 20) + " MiB cannot be passed to sluice; lower the batch size");
    }
    buf = Arrays.copyOf(buf, Math.min(Link.FRAME_MAX, Math.max(end + n, 2 * buf.length)));
  }
}
