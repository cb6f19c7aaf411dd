package sluice.host;

import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.Map;

/** Reads the payload of a frame. wire.go describes the encoding. */
final class Decoder {
  final byte[] buf;
  int at;

  Decoder(byte[] buf) {
    this.buf = buf;
  }

  int getByte() {
    return buf[at++] & 0xff;
  }

  boolean getBool() {
    return getByte() != 0;
  }

  int getInt() {
    int value = buf[at] << 24 | (buf[at + 1] & 0xff) << 16 | (buf[at + 2] & 0xff) << 8 | buf[at + 3] & 0xff;
    at += 4;
    return value;
  }

  long getLong() {
    return (long) getInt() << 32 | getInt() & 0xffffffffL;
  }

  byte[] getBytes() {
    int length = getInt();
    at += length;
    return Arrays.copyOfRange(buf, at - length, at);
  }

  String getString() {
    return getString(getInt());
  }

  /** Reads a string whose length has been read. */
  String getString(int length) {
    at += length;
    return new String(buf, at - length, length, StandardCharsets.UTF_8);
  }

  Map<String, String> getMap() {
    Map<String, String> map = new LinkedHashMap<>();
    for (int n = getInt(); n > 0; n--) {
      map.put(getString(), getString());
    }
    return map;
  }
}
