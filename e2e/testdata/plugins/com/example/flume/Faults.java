package com.example.flume;

import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.Paths;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import org.apache.flume.Context;

/**
 * Makes a plugin misbehave at events that contain "fault here", for as long as the file named
 * by its property faultFile exists. The file says how. Each time, the process id is appended to
 * that file's name plus ".hits".
 */
final class Faults {
  private static final List<long[]> leak = new ArrayList<>();

  private final String file;

  Faults(Context context) {
    file = context.getString("faultFile");
  }

  void check(byte[] body) {
    if (file == null || !new String(body, StandardCharsets.UTF_8).contains("fault here")) {
      return;
    }
    try {
      String fault = new String(Files.readAllBytes(Paths.get(file)), StandardCharsets.UTF_8);
      String pid = ManagementFactory.getRuntimeMXBean().getName().split("@")[0];
      Path hits = Paths.get(file + ".hits");
      Files.write(hits, (pid + "\n").getBytes(StandardCharsets.UTF_8), StandardOpenOption.CREATE, StandardOpenOption.APPEND);
      misbehave(fault);
    } catch (NoSuchFileException e) {
      // No fault is wanted.
    } catch (IOException e) {
      throw new IllegalStateException(e);
    }
  }

  private static void misbehave(String fault) {
    switch (fault) {
      case "throw":
        throw new IllegalStateException("the lookup table is gone");
      case "hang":
        while (true) {
          try {
            Thread.sleep(1000);
          } catch (InterruptedException e) {
            // Like a blocked socket read, this ignores interrupts.
          }
        }
      case "print":
        System.out.println("debug output \u001b[2J of a plugin");
        System.out.write(new byte[200_000], 0, 200_000);
        System.out.println();
        return;
      case "heap":
        while (true) {
          leak.add(new long[1 << 14]);
        }
      case "exit":
        System.exit(3);
        return;
      default:
        throw new IllegalArgumentException("unknown fault " + fault);
    }
  }
}
