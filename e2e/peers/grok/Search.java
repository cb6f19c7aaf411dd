import java.io.*;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import org.jcodings.specific.UTF8Encoding;
import org.joni.*;

/**
 * Searches texts as Logstash's grok filter does: with Ruby's syntax, and a dot that matches a line break.
 * An input line is "P" and a pattern, or "T" and a text, in hexadecimal. For each text it prints the byte
 * offsets of the named groups, "none" or "slow".
 */
public class Search {
  static final long LIMIT_NANOS = 50_000_000;

  public static void main(String[] arguments) throws IOException {
    var in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.US_ASCII));
    var out = new PrintWriter(new BufferedOutputStream(System.out));
    Regex regex = null;
    for (String line; (line = in.readLine()) != null; ) {
      byte[] bytes = HexFormat.of().parseHex(line.substring(1));
      if (line.charAt(0) == 'P') {
        regex = new Regex(bytes, 0, bytes.length, Option.MULTILINE, UTF8Encoding.INSTANCE, Syntax.RUBY, WarnCallback.NONE);
      } else {
        out.println(search(regex, bytes));
      }
    }
    out.flush();
  }

  static String search(Regex regex, byte[] text) {
    Matcher matcher = regex.matcher(text, 0, text.length, LIMIT_NANOS);
    int at = matcher.search(0, text.length, Option.NONE);
    if (at < 0) {
      return at == Matcher.FAILED ? "none" : "slow";
    }
    Region region = matcher.getEagerRegion();
    var offsets = new StringBuilder();
    for (int group = 1; group < region.getNumRegs(); group++) {
      offsets.append(region.getBeg(group)).append(' ').append(region.getEnd(group)).append(' ');
    }
    return offsets.toString();
  }
}
